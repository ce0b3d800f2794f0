package result

import (
	"strings"

	"github.com/prometheus/procfs"
)

// hardware reads /proc. Fields that cannot be read stay empty.
func hardware() (m Machine) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return m
	}
	if cpus, err := proc.CPUInfo(); err == nil && len(cpus) > 0 {
		m.CPU = cpus[0].ModelName
	}
	if memory, err := proc.Meminfo(); err == nil && memory.MemTotalBytes != nil {
		m.Memory = int64(*memory.MemTotalBytes)
	}
	if release, err := proc.SysctlStrings("kernel.osrelease"); err == nil {
		m.Kernel = strings.Join(release, " ")
	}
	return m
}
