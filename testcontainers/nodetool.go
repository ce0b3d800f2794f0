package containers

import (
	"context"
	"testing"
)

// nodetoolFunction defines nodetool for the node's JMX port. The substitute image has only its classes.
const nodetoolFunction = `
port=${JVM_EXTRA_OPTS##*jmx.local.port=} && port=${port%% *}
tool=$(type -P nodetool) || tool="java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC $(cat /etc/cassandra/jvm17.options) -cp /opt/cassandra/lib/* org.apache.cassandra.tools.NodeTool"
nodetool() { (set -f; $tool -h 127.0.0.1 -p "$port" "$@"); }
`

// Shell runs a bash script on the node, in which nodetool works.
func (c *Cassandra) Shell(tb testing.TB, script string) {
	tb.Helper()
	call(tb, script, func(ctx context.Context) error {
		_, err := c.Exec(ctx, "bash", "-ec", nodetoolFunction+script)
		return err
	})
}

// CQL runs a statement.
func (c *Cassandra) CQL(tb testing.TB, statement string) {
	tb.Helper()
	c.exec(tb, statement)
}
