; This file writes text: messages for the user, and files in UTF-8, which NSIS cannot write itself.

!define UTF8_CODE_PAGE 65001
!define STANDARD_OUTPUT -11
!define PARENT_PROCESS -1

; WriteUTF8 writes text to an open file. It changes $R7 to $R9.
!macro WriteUTF8 file text
	StrCpy $R7 "${text}"
	System::Alloc 4096
	Pop $R8
	System::Call 'kernel32::WideCharToMultiByte(i ${UTF8_CODE_PAGE}, i 0, w R7, i -1, p R8, i 4096, p 0, p 0) i .R9'
	IntOp $R9 $R9 - 1
	System::Call 'kernel32::WriteFile(p ${file}, p R8, i R9, *i 0, p 0)'
	System::Free $R8
!macroend

; Tell shows a message in a box, or prints it if the installer is silent. It changes $R6 to $R9.
!macro Tell text
	DetailPrint "${text}"
	${If} ${Silent}
		System::Call 'kernel32::GetStdHandle(i ${STANDARD_OUTPUT}) p .R6'
		${If} $R6 P= 0
			System::Call 'kernel32::AttachConsole(i ${PARENT_PROCESS})'
			System::Call 'kernel32::GetStdHandle(i ${STANDARD_OUTPUT}) p .R6'
		${EndIf}
		!insertmacro WriteUTF8 $R6 "${text}$\r$\n"
	${Else}
		MessageBox MB_OK|MB_ICONEXCLAMATION "${text}"
	${EndIf}
!macroend

; GiveUp tells why the installer stops, and stops it with status 2.
!macro GiveUp text
	!insertmacro Tell "${text}"
	SetErrorLevel 2
	Abort
!macroend
