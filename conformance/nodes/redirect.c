// A preloaded library that sends a process's connections to other ports of the same address.
// REDIRECTS lists them as "FROM:TO FROM:TO". This gives each node its own relays to the others.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

typedef int Connect(int, const struct sockaddr *, socklen_t);

int connect(int socket, const struct sockaddr *address, socklen_t length) {
    Connect *next = (Connect *)dlsym(RTLD_NEXT, "connect");
    const char *redirects = getenv("REDIRECTS");
    if (redirects == NULL || address->sa_family != AF_INET) {
        return next(socket, address, length);
    }
    struct sockaddr_in target = *(const struct sockaddr_in *)address;
    unsigned short from, to;
    for (int used; sscanf(redirects, "%hu:%hu%n", &from, &to, &used) == 2; redirects += used) {
        if (ntohs(target.sin_port) == from) {
            target.sin_port = htons(to);
            break;
        }
    }
    return next(socket, (const struct sockaddr *)&target, length);
}
