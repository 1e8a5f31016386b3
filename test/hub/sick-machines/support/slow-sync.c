// A preloaded library that delays fsync and fdatasync. The file named by SLOW_SYNC_FILE holds the delay in
// milliseconds. A waiting call reads it again and again, so removing the file also ends a hang.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define STEP_MS 50

static long delay_ms(void) {
  const char *path = getenv("SLOW_SYNC_FILE");
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return 0;
  char text[32] = {0};
  long count = read(file, text, sizeof text - 1);
  close(file);
  return count > 0 ? atol(text) : 0;
}

static int delayed(long call, int file) {
  const struct timespec step = {0, STEP_MS * 1000000L};
  for (long waited = 0; waited < delay_ms(); waited += STEP_MS) nanosleep(&step, NULL);
  return syscall(call, file);
}

int fsync(int file) { return delayed(SYS_fsync, file); }
int fdatasync(int file) { return delayed(SYS_fdatasync, file); }
