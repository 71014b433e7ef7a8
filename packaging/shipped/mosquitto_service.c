// A service that does nothing until it is stopped. It stands in for that of Mosquitto.
#include <windows.h>

static SERVICE_STATUS_HANDLE handle;

static void report(DWORD state) {
	SERVICE_STATUS status = {SERVICE_WIN32_OWN_PROCESS, state, SERVICE_ACCEPT_STOP};
	SetServiceStatus(handle, &status);
}

static void WINAPI control(DWORD request) {
	if (request == SERVICE_CONTROL_STOP) report(SERVICE_STOPPED);
}

static void WINAPI serve(DWORD count, LPSTR *arguments) {
	handle = RegisterServiceCtrlHandlerA("mosquitto", control);
	report(SERVICE_RUNNING);
}

int main(void) {
	SERVICE_TABLE_ENTRYA services[] = {{"mosquitto", serve}, {0}};
	return !StartServiceCtrlDispatcherA(services);
}
