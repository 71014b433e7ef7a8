package processes

import (
	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc/mgr"
)

// OfService returns the process of a Windows service, or 0 if it is stopped. It asks only for the
// rights that every user has.
func OfService(name string) (id int, isInstalled bool) {
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return 0, false
	}
	defer func() { _ = windows.CloseServiceHandle(manager) }()
	handle, err := windows.OpenService(
		manager, windows.StringToUTF16Ptr(name), windows.SERVICE_QUERY_STATUS)
	if err != nil {
		return 0, false
	}
	service := mgr.Service{Name: name, Handle: handle}
	defer service.Close()
	status, err := service.Query()
	if err != nil || status.State == windows.SERVICE_STOPPED {
		return 0, true
	}
	return int(status.ProcessId), true
}
