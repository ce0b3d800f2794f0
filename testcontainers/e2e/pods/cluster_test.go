package pods_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

var programs = flag.String("programs", "", "folder with likectl:current and likectl:next; run.sh sets it")

const (
	node  = "10.200.0.1" // Postgres and Redis listen there; see node.sh
	chart = "../../../configs/deploy/helm"
	hang  = 3 * time.Minute
)

// needCluster keeps a plain `go test` away from whichever cluster kubectl is configured for.
func needCluster(t *testing.T) {
	t.Helper()
	if *programs == "" {
		t.Skip("nightly only: make nightly SHARD=pods")
	}
}

// command formats a command line, whose arguments have no spaces.
func command(format string, args ...any) *exec.Cmd {
	words := strings.Fields(fmt.Sprintf(format, args...))
	return exec.Command(words[0], words[1:]...)
}

// run returns the standard output of a command that must succeed.
func run(t *testing.T, format string, args ...any) string {
	t.Helper()
	cmd := command(format, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", cmd, out, &stderr)
	return strings.TrimSpace(string(out))
}

func await(t *testing.T, format string, args ...any) {
	t.Helper()
	succeeds := func() bool { return command(format, args...).Run() == nil }
	require.Eventuallyf(t, succeeds, hang, time.Second, format, args...)
}

const inPod = "kubectl exec likectl-api-0 -- /likectl "

// get decodes Kubernetes objects.
func get(t *testing.T, objects string, into any) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(run(t, "kubectl get -o json %s", objects)), into))
}

// addVolume creates a volume for a claim, and returns its folder.
func addVolume(t *testing.T, claim string) string {
	t.Helper()
	folder := filepath.Join(os.Getenv("HOME"), claim) // the pods outlive the test, and cluster.sh deletes this folder
	require.NoError(t, os.Mkdir(folder, 0o755))
	run(t, "kubectl create -f %s", fleet.TempFile(t, "file", fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  claimRef: {namespace: default, name: %[1]s}
  accessModes: [ReadWriteOnce]
  capacity: {storage: 2Gi}
  local: {path: %s}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node]}]}]
`, claim, folder)))
	return folder
}

// roll runs a command that changes the pods, and waits until all are replaced.
func roll(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Logf(format, args...)
	run(t, format, args...)
	run(t, "kubectl rollout status statefulset/likectl-api --timeout %s", hang)
	require.Equal(t, "0 0", ofPods(t, ".status.containerStatuses[0].restartCount"), "no container has crashed")
}

// ofPods returns one field of each API pod.
func ofPods(t *testing.T, path string) string {
	t.Helper()
	return run(t, "kubectl get pods -l app.kubernetes.io/component=api -o jsonpath={.items[*]%s}", path)
}

func describeFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, query := range []string{"get pods", "events --types Warning", "logs -l app.kubernetes.io/name=likectl --prefix --tail 20"} {
		out, _ := command("kubectl %s", query).CombinedOutput()
		t.Logf("%s", out)
	}
}
