package result

import "runtime"

// Machine is where a run took place.
type Machine struct {
	CPUs   int    `json:"cpus"`
	CPU    string `json:"cpu"`
	Memory int64  `json:"memory_bytes"`
	Kernel string `json:"kernel"`
	Go     string `json:"go"`
}

// ThisMachine describes the local machine. CPU, Memory and Kernel are known only on Linux.
func ThisMachine() Machine {
	m := hardware()
	m.CPUs, m.Go = runtime.NumCPU(), runtime.Version()
	return m
}
