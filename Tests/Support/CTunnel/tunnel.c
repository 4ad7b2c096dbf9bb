#include "CTunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

int tunnel_open(const char *name) {
  int number = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (number < 0) return -errno;
  struct ifreq request = {0};
  strncpy(request.ifr_name, name, IFNAMSIZ - 1);
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  if (ioctl(number, TUNSETIFF, &request) < 0) {
    int problem = errno;
    close(number);
    return -problem;
  }
  return number;
}
