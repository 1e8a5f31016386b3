// Usage: cut-power FOLDER DEVICE IMAGE
// Shuts the ext4 file system of FOLDER down without flushing its journal, so it loses all unsynced data.
// It refuses unless FOLDER is on DEVICE, and DEVICE is a loop device whose file is IMAGE.
#include <fcntl.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define EXT4_IOC_SHUTDOWN _IOR('X', 125, uint32_t)
#define NO_LOG_FLUSH 2

static int fail(const char *reason) {
  fprintf(stderr, "cut-power: %s\n", reason);
  return 1;
}

int main(int count, char **args) {
  if (count != 4) return fail("it needs a folder, a device and an image");
  int folder = open(args[1], O_RDONLY | O_DIRECTORY), device = open(args[2], O_RDONLY);
  struct stat of_folder, of_device, of_image;
  struct loop_info64 loop;
  if (fstat(folder, &of_folder) || fstat(device, &of_device) || stat(args[3], &of_image))
    return fail("a path cannot be opened");
  if (!S_ISBLK(of_device.st_mode) || major(of_device.st_rdev) != LOOP_MAJOR) return fail("no loop device");
  if (of_folder.st_dev != of_device.st_rdev) return fail("the folder is on another device");
  if (ioctl(device, LOOP_GET_STATUS64, &loop) || loop.lo_inode != of_image.st_ino ||
      loop.lo_device != of_image.st_dev)
    return fail("the device has another image");
  uint32_t flags = NO_LOG_FLUSH;
  return ioctl(folder, EXT4_IOC_SHUTDOWN, &flags) ? fail("the shutdown failed") : 0;
}
