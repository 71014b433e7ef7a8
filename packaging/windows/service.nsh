; This file asks the service manager of Windows, and runs programs.

!define SERVICES_KEY "SYSTEM\CurrentControlSet\Services"
!define SERVICE_MISSING 0
!define SERVICE_STOPPED 1
!define SERVICE_AUTO_START 2
!define SC_MANAGER_CONNECT 1
!define SERVICE_QUERY_STATUS 4

; ServiceState sets result to the state of a service. Each state above SERVICE_STOPPED means that it
; has a process. The macro changes $R7 to $R9.
!macro ServiceState result name
	StrCpy ${result} ${SERVICE_MISSING}
	System::Call 'advapi32::OpenSCManagerW(p 0, p 0, i ${SC_MANAGER_CONNECT}) p .R7'
	System::Call 'advapi32::OpenServiceW(p R7, w "${name}", i ${SERVICE_QUERY_STATUS}) p .R8'
	${If} $R8 P<> 0
		System::Call '*(i, i, i, i, i, i, i) p .R9'
		System::Call 'advapi32::QueryServiceStatus(p R8, p R9)'
		System::Call '*$R9(i, i .s)'
		Pop ${result}
		System::Free $R9
		System::Call 'advapi32::CloseServiceHandle(p R8)'
	${EndIf}
	System::Call 'advapi32::CloseServiceHandle(p R7)'
!macroend

; OwnServiceState is like ServiceState for the service unio. It sets result to "foreign" if that
; service runs a program in another folder.
!macro OwnServiceState result
	!insertmacro ServiceState ${result} unio
	${If} ${result} <> ${SERVICE_MISSING}
		ReadRegStr $R7 HKLM "${SERVICES_KEY}\unio" ImagePath
		StrCpy $R8 $R7 1
		${If} $R8 == '"'
			StrCpy $R7 $R7 "" 1
		${EndIf}
		StrLen $R8 "$INSTDIR\unio.exe"
		StrCpy $R7 $R7 $R8
		${If} $R7 != "$INSTDIR\unio.exe"
			StrCpy ${result} foreign
		${EndIf}
	${EndIf}
!macroend

; Run runs a command without a window. It sets $Status to its exit status, and $Output to its text.
Var Status
Var Output
!macro Run command
	nsExec::ExecToStack '${command}'
	Pop $Status
	Pop $Output
!macroend

; StopService stops the service if state says that it has a process.
!macro StopService state
	${If} ${state} > ${SERVICE_STOPPED}
		DetailPrint "Stopping the service unio"
		!insertmacro Run '"$INSTDIR\unio.exe" service stop'
		!insertmacro ServiceState $R5 unio
		${If} $R5 > ${SERVICE_STOPPED}
			!insertmacro GiveUp "The service unio does not stop, so nothing was changed. $Output"
		${EndIf}
	${EndIf}
!macroend
