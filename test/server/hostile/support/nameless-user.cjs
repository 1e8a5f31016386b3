// A server loads this file first. On SIGUSR2, it changes to a user id without a name, as in many containers.
process.on('SIGUSR2', () => {
  delete process.env.HOME
  // Only root can change its id. For other users, the look-up of the name fails instead.
  if (process.getuid() !== 0) return void require('../../support/no-user-name.cjs')
  process.setgroups([])
  process.setgid(54321)
  process.setuid(54321)
})
