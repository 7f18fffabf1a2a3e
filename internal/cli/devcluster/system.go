package devcluster

import "errors"

// CheckSystem refuses a value of runtime.GOOS under which no node runs. A node is administered over
// a Unix socket, whose mode Windows does not enforce.
func CheckSystem(goos string) error {
	if goos == "windows" {
		return errors.New("nodes need Linux or macOS; on Windows, run this command in WSL 2")
	}
	return nil
}
