/* A program for `strongroom run` on Windows. With an argument, it is printenv. Without one, it waits for
 * Ctrl-C, and takes a moment to exit with status 42. */

#include <stdio.h>
#include <stdlib.h>
#include <windows.h>

static BOOL WINAPI interrupted(DWORD event) {
    Sleep(500);
    ExitProcess(event == CTRL_C_EVENT ? 42 : 1);
}

int main(int count, char **words) {
    if (count > 1) {
        const char *value = getenv(words[1]);
        return value == NULL || puts(value) == EOF;
    }
    SetConsoleCtrlHandler(interrupted, TRUE);
    puts("waiting");
    fflush(stdout);
    Sleep(120000);
    return 1;
}
