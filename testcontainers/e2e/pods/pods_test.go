// Package pods_test operates the Helm chart on real pods. run.sh starts it inside the cluster's namespaces.
package pods_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/fleet"
)

const (
	upgrade = "helm upgrade --install likectl " + chart + " -f testdata/values.yaml "
	tier2   = "--set config.tier=2,config.redis.addrs={" + node + ":6379} "
	config  = " -c /etc/likectl/likectl.yaml"

	backupClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}`
)

func TestLifeOfARelease(t *testing.T) {
	needCluster(t)
	defer describeFailure(t)
	require.Empty(t, run(t, "ip route show default"), "the cluster has no route out")
	backups := install(t)
	clients := startTraffic(t)
	defer clients.Stop()

	for _, step := range []func(*testing.T){restart, migrate, upgradeSchema, rollBackSchema, rollBackPastMigration, requireScraped} {
		step(t)
		clients.requireUnharmed(t)
	}
	liked := clients.finish(t)
	requireRestored(t, backUp(t, backups), liked)
	t.Logf("%d likes and as many reads, none failed or lost", liked)
}

// install makes revision 1, and returns the folder of the backups.
func install(t *testing.T) string {
	run(t, "kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
	run(t, "kubectl create secret generic likectl-signing --from-literal secret=%s", run(t, "openssl rand -hex 16"))
	addVolume(t, "data-likectl-api-0")
	addVolume(t, "data-likectl-api-1")
	backups := addVolume(t, "backups")
	run(t, "kubectl create -f testdata/operator.yaml -f %s", fleet.TempFile(t, "file", backupClaim))
	await(t, "kubectl wait --for condition=Established -f testdata/operator.yaml")
	roll(t, upgrade)
	return backups
}

func restart(t *testing.T) { roll(t, "kubectl rollout restart statefulset/likectl-api") }

// migrate follows the manual, and makes revisions 2 and 3.
func migrate(t *testing.T) {
	pods := ofPods(t, ".metadata.uid")
	roll(t, upgrade+"--set migrationTarget.tier=2,migrationTarget.redis.addrs={%s:6379}", node)
	await(t, inPod+"config validate -c /etc/likectl/target.yaml")
	run(t, inPod+"migrate run --target /etc/likectl/target.yaml --execute"+config)
	require.Equal(t, pods, ofPods(t, ".metadata.uid"), "a migration needs no restart")
	roll(t, upgrade+tier2)
}

func upgradeSchema(t *testing.T) {
	roll(t, upgrade+tier2+"--set image=likectl:next")
	require.Regexp(t, `_next.sql \(oldest compatible: \d+\) +\d{4}-`, run(t, inPod+"schema status"+config))
}

func rollBackSchema(t *testing.T) {
	roll(t, "helm rollback likectl 3")
	require.Equal(t, "likectl:current likectl:current", ofPods(t, ".spec.containers[0].image"))
	require.Contains(t, run(t, inPod+"schema status"+config), "from a newer likectl")
	roll(t, upgrade+tier2) // the earlier release's schema job succeeds too
}

// rollBackPastMigration returns to the configuration of tier 1. The store stays at tier 2.
func rollBackPastMigration(t *testing.T) {
	// Helm happens to leave the key, but a tool that replaces the Secret does not.
	run(t, `kubectl patch secret likectl-config --type merge -p {"data":{"target.yaml":null}}`)
	roll(t, "helm rollback likectl 1")
	require.Contains(t, run(t, "kubectl logs likectl-api-0"), "is served as tier 2")
}

// backUp runs the CronJob's job, and returns its file.
func backUp(t *testing.T, folder string) string {
	expired := filepath.Join(folder, "likes-20200101T000000Z.backup")
	require.NoError(t, os.WriteFile(expired, nil, 0o600))
	run(t, "kubectl create job backup --from cronjob/likectl-backup")
	run(t, "kubectl wait job/backup --for condition=Complete --timeout %s", hang)
	require.NoFileExists(t, expired)
	files, err := filepath.Glob(folder + "/*")
	require.NoError(t, err)
	require.Len(t, files, 1)
	return files[0]
}

func requireRestored(t *testing.T, backup string, liked int) {
	run(t, "createdb restored")
	store := "--dsn postgres://likectl@" + node + "/restored --data " + t.TempDir()
	run(t, "%s/likectl:current schema up %s", *programs, store)
	run(t, "%s/likectl:current restore %s %s", *programs, backup, store)
	require.Equal(t, liked, strings.Count(run(t, "%s/likectl:current export %s", *programs, store), ",post,1,"))
}

// The pods show an upgrade of Postgres. Here the next release also creates a store, and upgrades SQLite.
func TestRollBackWithoutPods(t *testing.T) {
	needCluster(t)
	likes := fleet.TempFile(t, "file", "user_id,item_type,item_id\n7,post,1\n")
	upgraded := "--data " + t.TempDir()
	run(t, "%s/likectl:current schema up %s", *programs, upgraded)
	run(t, "createdb created")
	for _, store := range []string{upgraded, "--data " + t.TempDir(), "--dsn postgres://likectl@" + node + "/created --data " + t.TempDir()} {
		require.Contains(t, run(t, "%s/likectl:next schema up %s", *programs, store), "_next.sql")
		run(t, "%s/likectl:current import %s --format csv %s", *programs, likes, store)
		require.Contains(t, run(t, "%s/likectl:next export %s", *programs, store), "7,post,1,")
	}
	require.Contains(t, run(t, "%s/likectl:current doctor %s", *programs, upgraded), "this one can use it")
}
