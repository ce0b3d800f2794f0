//go:build !linux

package result

func hardware() Machine { return Machine{} }
