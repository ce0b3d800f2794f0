// Package containertest is a module for testcontainers-go. It runs a throwaway likectl service of any tier in one
// container. Package [likectl/pkg/likectl/likectltest] does the same without Docker.
//
//	ctr, err := containertest.Run(ctx, "likectl", containertest.WithTier(3))
//	testcontainers.CleanupContainer(t, ctr)
package containertest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/internal/testserver"
)

// port is the API's port inside the container.
const port = "8080"

// Container is a running service.
type Container struct {
	testcontainers.Container
	// Client is a client of the service.
	Client *likectl.Client
	// URL and Secret are for an application that calls [likectl.New] itself. Other containers on the same network use port 8080.
	URL    string
	Secret []byte
}

// WithTier selects the tier, 1 to 5. By default it is that of the configuration file, or 1.
func WithTier(tier int) testcontainers.CustomizeRequestOption {
	return testcontainers.WithCmdArgs("--tier", strconv.Itoa(tier))
}

// WithConfigFile copies the application's configuration file into the container. Its backends, addresses and data folder
// are not used. Without a file, the service has text ids, the change feed, top lists and erasure.
func WithConfigFile(path string) testcontainers.CustomizeRequestOption {
	return func(req *testcontainers.GenericContainerRequest) error {
		inside := "/config" + filepath.Ext(path) // the extension selects the format
		req.Files = append(req.Files, testcontainers.ContainerFile{HostFilePath: path, ContainerFilePath: inside, FileMode: 0o644})
		req.Cmd = append(req.Cmd, "--config", inside)
		return nil
	}
}

// Run starts an empty service from an image built with configs/deploy/Dockerfile, and waits until it is ready. It pulls
// the image only if the name begins with a registry's host. As with other modules, the caller must terminate a container
// that is returned with an error.
func Run(ctx context.Context, image string, opts ...testcontainers.ContainerCustomizer) (*Container, error) {
	var report testserver.Report
	ready := wait.ForLog(`(?m)^\{"url":.*\}$`).Submatch(func(_ string, lines [][][]byte) error {
		if len(lines) == 0 {
			return io.EOF // any error continues the wait
		}
		return json.Unmarshal(lines[0][0], &report)
	})
	all := []testcontainers.ContainerCustomizer{
		testcontainers.WithCmd("test-server", "--listen", "0.0.0.0:"+port),
		testcontainers.WithExposedPorts(port + "/tcp"),
		testcontainers.WithWaitStrategy(ready, wait.ForListeningPort(port).SkipInternalCheck()), // the image has no shell
	}
	all = append(all, opts...)
	all = append(all, refusePull(ctx))
	started, err := testcontainers.Run(ctx, image, all...)
	if started == nil {
		return nil, fmt.Errorf("run likectl: %w", err)
	}
	c := &Container{Container: started, Secret: report.Secret}
	if err != nil {
		return c, fmt.Errorf("run likectl: %w\n%s", err, c.log(ctx))
	}
	report.URL, err = c.PortEndpoint(ctx, port, "http")
	if err != nil {
		return c, fmt.Errorf("find likectl's port: %w", err)
	}
	c.URL = report.URL
	c.Client, err = report.Dial(ctx)
	return c, err
}

// Terminate closes the client and removes the container with its data.
func (c *Container) Terminate(ctx context.Context, opts ...testcontainers.TerminateOption) error {
	if c.Client != nil {
		c.Client.Close()
	}
	return c.Container.Terminate(ctx, opts...)
}

// log returns as much of the container's output as can be read.
func (c *Container) log(ctx context.Context) []byte {
	r, err := c.Logs(ctx)
	if err != nil {
		return nil
	}
	defer func() { _ = r.Close() }()
	text, _ := io.ReadAll(r)
	return text
}

// refusePull fails for a missing image without a registry. likectl publishes no image, so Docker Hub could only supply
// somebody else's.
func refusePull(ctx context.Context) testcontainers.CustomizeRequestOption {
	return func(req *testcontainers.GenericContainerRequest) error {
		if req.ShouldBuildImage() || namesRegistry(req.Image) {
			return nil
		}
		docker, err := testcontainers.NewDockerClientWithOpts(ctx)
		if err != nil {
			return fmt.Errorf("reach Docker: %w", err)
		}
		defer func() { _ = docker.Close() }()
		if _, err := docker.ImageInspect(ctx, req.Image); err != nil {
			return fmt.Errorf("%w; build it in likectl's repository with `docker build -f configs/deploy/Dockerfile -t %s .`", err, req.Image)
		}
		return nil
	}
}

// namesRegistry applies Docker's rule for telling a host from the first part of a repository's name.
func namesRegistry(image string) bool {
	first, _, hasPath := strings.Cut(image, "/")
	return hasPath && (first == "localhost" || strings.ContainsAny(first, ".:"))
}
