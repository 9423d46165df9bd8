# Generates a man page from a program's help text:
#
#   cmake -D PROGRAM=bin/lockctl -D ARGUMENT=manual -D SECTION=1 -D ABOUT="..." -D PAGE=lockctl.1 -P ManPage.cmake
execute_process(COMMAND ${EMULATOR} ${PROGRAM} ${ARGUMENT} OUTPUT_VARIABLE text COMMAND_ERROR_IS_FATAL ANY)
cmake_path(GET PROGRAM FILENAME name)
# Escape the characters that troff would interpret.
string(REPLACE "\\" "\\e" text "${text}")
string(REPLACE "-" "\\-" text "${text}")
string(REGEX REPLACE "(^|\n)([.'])" "\\1\\\\&\\2" text "${text}")
set(verbatim ".in 0\n.nf\n")
string(REGEX REPLACE "\n\n# (${name} [^\n]*)\n\n" "\n.SH \"\\1\"\n${verbatim}" text "${text}")
string(TOUPPER ${name} title)
file(WRITE ${PAGE} ".TH ${title} ${SECTION} \"\" lockd
.SH NAME
${name} \\- ${ABOUT}
.SH DESCRIPTION
${verbatim}${text}")
