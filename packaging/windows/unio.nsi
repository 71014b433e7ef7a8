; The installer for Windows. packaging/extras.sh defines VERSION, NUMBERS, BINARY, GENERATED, SBOM
; and INSTALLER. docs/install.md describes what it does.

Target amd64-unicode
Name "Unio ${VERSION}"
OutFile "${INSTALLER}"
InstallDir "$PROGRAMFILES64\Unio"
RequestExecutionLevel admin
ManifestDPIAware true
SetDateSave off ; The times of the files would differ between two builds of a commit.

VIProductVersion "${NUMBERS}.0"
VIAddVersionKey ProductName Unio
VIAddVersionKey FileDescription "Installer of the MQTT broker Unio"
VIAddVersionKey FileVersion "${VERSION}"
VIAddVersionKey LegalCopyright "The Unio developers, Apache-2.0"

; The first key outlives the uninstaller, so that the next installation finds the data.
!define FOLDER_KEY "Software\Unio"
!define UNINSTALL_KEY "Software\Microsoft\Windows\CurrentVersion\Uninstall\Unio"
InstallDirRegKey HKLM "${FOLDER_KEY}" Folder

; unio.exe knows by this file that the installer has laid out its folder.
!define UNINSTALLER "uninstall-unio.exe"
!define MENU "$SMPROGRAMS\Unio"
!define GUIDE "https://github.com/uniomq/unio/blob/main/docs/guides/windows.md"
!define PROMPT '/k cd /d "$INSTDIR"'

; These are the exit statuses of an installation whose service does not run.
!define MOSQUITTO_HAS_THE_PORT 10
!define SERVICE_FAILED 11

; These security identifiers are the same in every language of Windows.
!define SYSTEM_SID "*S-1-5-18"
!define ADMINISTRATORS_SID "*S-1-5-32-544"
!define USERS_SID "*S-1-5-32-545"

!include FileFunc.nsh
!include LogicLib.nsh
!include MUI2.nsh
!include Sections.nsh
!include WordFunc.nsh
!include text.nsh
!include service.nsh

Var StateBefore ; The state of the service unio before the installation.
Var Obstacle    ; Why Unio cannot be installed in the chosen folder, or empty.
Var Outcome     ; The text of the last page.

!define MUI_COMPONENTSPAGE_SMALLDESC
!insertmacro MUI_PAGE_COMPONENTS
!define MUI_PAGE_CUSTOMFUNCTION_LEAVE LeaveFolderPage
!insertmacro MUI_PAGE_DIRECTORY
!insertmacro MUI_PAGE_INSTFILES
!define MUI_FINISHPAGE_TEXT "$Outcome"
!define MUI_FINISHPAGE_NOREBOOTSUPPORT
!insertmacro MUI_PAGE_FINISH
!define MUI_UNCONFIRMPAGE_TEXT_TOP "Unio and its service will be removed. Its configuration and its data stay in this folder."
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE English

; RemoveProgram removes unio.exe. Windows cannot delete a program that runs, such as `unio top` in
; some terminal, but it can rename it.
!macro RemoveProgram
	Delete "$INSTDIR\unio.exe"
	${If} ${FileExists} "$INSTDIR\unio.exe"
		GetTempFileName $0 "$INSTDIR"
		Delete $0
		Rename "$INSTDIR\unio.exe" $0
		Delete /REBOOTOK $0
	${EndIf}
!macroend

; Publish lets every user read and run one file of the folder.
!macro Publish name
	!insertmacro Run '"$SYSDIR\icacls.exe" "$INSTDIR\${name}" /grant ${USERS_SID}:RX'
!macroend

; ElevatedShortcut makes a shortcut in the Start menu that asks for an administrator's rights. NSIS
; has no option for this, so the macro sets the flag RunAsUser in the header of the file.
!macro ElevatedShortcut name program arguments
	CreateShortcut "${MENU}\${name}.lnk" "${program}" '${arguments}'
	FileOpen $0 "${MENU}\${name}.lnk" a
	FileSeek $0 21
	FileReadByte $0 $1
	IntOp $1 $1 | 0x20
	FileSeek $0 21
	FileWriteByte $0 $1
	FileClose $0
!macroend

Function FindObstacle
	StrCpy $Obstacle ""
	ReadRegStr $0 HKLM "${FOLDER_KEY}" Folder
	${DirState} "$INSTDIR" $1
	!insertmacro OwnServiceState $StateBefore
	${If} $0 != ""
	${AndIf} $0 != $INSTDIR
	${AndIf} ${FileExists} "$0\${UNINSTALLER}"
		StrCpy $Obstacle "Unio is installed in $0. Choose that folder to upgrade it, or uninstall it first."
	${ElseIf} $StateBefore == foreign
		StrCpy $Obstacle "A service unio runs a program in another folder. Remove it first, with 'net stop unio' and 'sc delete unio'."
	${ElseIf} $0 != $INSTDIR
	${AndIf} $1 = 1
		StrCpy $Obstacle "$INSTDIR has other files. Choose a new or an empty folder, because only administrators will be able to use it."
	${EndIf}
FunctionEnd

Function LeaveFolderPage
	Call FindObstacle
	${If} $Obstacle != ""
		!insertmacro Tell $Obstacle
		Abort
	${EndIf}
FunctionEnd

; ProtectFolder keeps other users out of a new folder. The service has all rights, so they must not
; change its program or configuration, nor read its passwords and messages.
Function ProtectFolder
	!insertmacro Run '"$SYSDIR\icacls.exe" "$INSTDIR" /setowner ${ADMINISTRATORS_SID}'
	${If} $Status == 0
		!insertmacro Run '"$SYSDIR\icacls.exe" "$INSTDIR" /inheritance:r /grant:r ${SYSTEM_SID}:(OI)(CI)F ${ADMINISTRATORS_SID}:(OI)(CI)F ${USERS_SID}:RX'
	${EndIf}
	${If} $Status != 0
		!insertmacro GiveUp "$INSTDIR cannot be protected from other users. Choose a folder on a local disk with NTFS. $Output"
	${EndIf}
FunctionEnd

Function WriteConfiguration
	InitPluginsDir
	File "/oname=$PLUGINSDIR\unio.conf" unio.conf
	ClearErrors
	FileOpen $0 "$PLUGINSDIR\unio.conf" r
	FileOpen $1 "$INSTDIR\unio.conf" w
	${If} ${Errors}
		!insertmacro GiveUp "$INSTDIR\unio.conf cannot be written."
	${EndIf}
	FileRead $0 $2
	${While} $2 != ""
		${WordReplace} $2 "@FOLDER@" $INSTDIR "+" $2
		!insertmacro WriteUTF8 $1 $2
		FileRead $0 $2
	${EndWhile}
	FileClose $0
	FileClose $1
FunctionEnd

Function WriteMenu
	CreateDirectory "${MENU}"
	WriteINIStr "${MENU}\Unio console.url" InternetShortcut URL "http://127.0.0.1:9883/"
	!insertmacro ElevatedShortcut "Log in to the Unio console" "$SYSDIR\cmd.exe" '${PROMPT} && unio console'
	!insertmacro ElevatedShortcut "Unio command prompt" "$SYSDIR\cmd.exe" '${PROMPT}'
	!insertmacro ElevatedShortcut "Edit the Unio configuration" "$SYSDIR\notepad.exe" '"$INSTDIR\unio.conf"'
FunctionEnd

Function Register
	WriteRegStr HKLM "${UNINSTALL_KEY}" DisplayName "Unio MQTT broker"
	WriteRegStr HKLM "${UNINSTALL_KEY}" DisplayVersion "${VERSION}"
	WriteRegStr HKLM "${UNINSTALL_KEY}" Publisher Unio
	WriteRegStr HKLM "${UNINSTALL_KEY}" InstallLocation "$INSTDIR"
	WriteRegStr HKLM "${UNINSTALL_KEY}" UninstallString '"$INSTDIR\${UNINSTALLER}"'
	WriteRegStr HKLM "${UNINSTALL_KEY}" QuietUninstallString '"$INSTDIR\${UNINSTALLER}" /S'
	WriteRegDWORD HKLM "${UNINSTALL_KEY}" NoModify 1
	WriteRegDWORD HKLM "${UNINSTALL_KEY}" NoRepair 1
FunctionEnd

Function StartService
	DetailPrint "Starting the service unio"
	!insertmacro Run '"$INSTDIR\unio.exe" service start'
	${If} $Status == 0
		StrCpy $Outcome "Unio runs as a service.$\r$\n$\r$\nTo see it, choose 'Log in to the Unio console' in the Start menu."
	${Else}
		StrCpy $Outcome "Unio is installed, but its service did not start. Perhaps another program has its port. The logs in $INSTDIR\log have the reason."
		!insertmacro Tell $Outcome
		SetErrorLevel ${SERVICE_FAILED}
	${EndIf}
FunctionEnd

Section "Unio" ProgramSection
	SectionIn RO
	SetShellVarContext all
	Call FindObstacle
	${If} $Obstacle != ""
		!insertmacro GiveUp $Obstacle
	${EndIf}
	${DirState} "$INSTDIR" $0
	ClearErrors
	SetOutPath "$INSTDIR"
	${If} ${Errors}
		!insertmacro GiveUp "The folder $INSTDIR cannot be created."
	${EndIf}
	${If} $0 <> 1
		Call ProtectFolder
	${EndIf}
	WriteRegStr HKLM "${FOLDER_KEY}" Folder "$INSTDIR"

	; The service stops only when the new program is on the disk.
	ClearErrors
	File /oname=unio.exe.new "${BINARY}"
	${If} ${Errors}
		!insertmacro GiveUp "The program cannot be written to $INSTDIR. Is the disk full?"
	${EndIf}
	!insertmacro StopService $StateBefore
	!insertmacro RemoveProgram
	ClearErrors
	Rename "$INSTDIR\unio.exe.new" "$INSTDIR\unio.exe"
	${If} ${Errors}
		!insertmacro GiveUp "$INSTDIR\unio.exe cannot be replaced. Restart Windows, and install again."
	${EndIf}

	File /oname=LICENSE.txt "..\..\LICENSE"
	File /oname=NOTICE.txt "..\..\NOTICE"
	File /oname=THIRD-PARTY-LICENSES.txt "${GENERATED}\THIRD-PARTY-LICENSES"
	File /oname=sbom.cdx.json "${SBOM}"
	WriteUninstaller "$INSTDIR\${UNINSTALLER}"
	; Every user may run the program, for `unio pub` or a broker of their own, and read the licences.
	!insertmacro Publish unio.exe
	!insertmacro Publish ${UNINSTALLER}
	!insertmacro Publish LICENSE.txt
	!insertmacro Publish NOTICE.txt
	!insertmacro Publish THIRD-PARTY-LICENSES.txt

	CreateDirectory "$INSTDIR\conf.d"
	CreateDirectory "$INSTDIR\data"
	CreateDirectory "$INSTDIR\log"
	${IfNot} ${FileExists} "$INSTDIR\unio.conf"
		Call WriteConfiguration
	${EndIf}
	Call WriteMenu
	Call Register

	StrCpy $Outcome "Unio is installed, and does not run.$\r$\n$\r$\nThe Start menu has its command prompt and its configuration."
	${If} $StateBefore > ${SERVICE_STOPPED}
		Call StartService
	${EndIf}
SectionEnd

Section "Service" ServiceSection
	${If} $StateBefore <> ${SERVICE_MISSING}
		Return
	${EndIf}
	; Windows may let both brokers open the port, and would then divide the clients between them.
	!insertmacro ServiceState $0 mosquitto
	ReadRegDWORD $1 HKLM "${SERVICES_KEY}\mosquitto" Start
	${If} $0 > ${SERVICE_STOPPED}
	${OrIf} $1 = ${SERVICE_AUTO_START}
		StrCpy $Outcome "Unio is installed without its service, because Mosquitto's service has port 1883 or takes it when Windows starts. To move to Unio, see ${GUIDE}"
		!insertmacro Tell $Outcome
		SetErrorLevel ${MOSQUITTO_HAS_THE_PORT}
		Return
	${EndIf}
	!insertmacro Run '"$INSTDIR\unio.exe" service install'
	${If} $Status != 0
		StrCpy $Outcome "Unio is installed, but its service could not be created. $Output"
		!insertmacro Tell $Outcome
		SetErrorLevel ${SERVICE_FAILED}
		Return
	${EndIf}
	Call StartService
SectionEnd

!insertmacro MUI_FUNCTION_DESCRIPTION_BEGIN
	!insertmacro MUI_DESCRIPTION_TEXT ${ProgramSection} "The broker with its console and commands, and a configuration to edit."
	!insertmacro MUI_DESCRIPTION_TEXT ${ServiceSection} "Starts the broker now, with Windows, and again after a crash."
!insertmacro MUI_FUNCTION_DESCRIPTION_END

Function .onInit
	${GetParameters} $0
	ClearErrors
	${GetOptions} $0 /NOSERVICE $1
	${IfNot} ${Errors}
		!insertmacro UnselectSection ${ServiceSection}
	${EndIf}
	; An upgrade adds no service by itself.
	!insertmacro ServiceState $0 unio
	${If} $0 = ${SERVICE_MISSING}
	${AndIf} ${FileExists} "$INSTDIR\${UNINSTALLER}"
		!insertmacro UnselectSection ${ServiceSection}
	${EndIf}
FunctionEnd

Section Uninstall
	SetShellVarContext all
	!insertmacro OwnServiceState $StateBefore
	${If} $StateBefore != foreign
	${AndIf} $StateBefore <> ${SERVICE_MISSING}
		!insertmacro StopService $StateBefore
		!insertmacro Run '"$SYSDIR\sc.exe" delete unio'
		${If} $Status != 0
			!insertmacro GiveUp "The service unio cannot be removed. $Output"
		${EndIf}
	${EndIf}
	!insertmacro RemoveProgram
	Delete "$INSTDIR\unio.exe.new"
	Delete "$INSTDIR\LICENSE.txt"
	Delete "$INSTDIR\NOTICE.txt"
	Delete "$INSTDIR\THIRD-PARTY-LICENSES.txt"
	Delete "$INSTDIR\sbom.cdx.json"
	Delete "$INSTDIR\${UNINSTALLER}"
	RMDir /r "${MENU}"
	DeleteRegKey HKLM "${UNINSTALL_KEY}"
SectionEnd
