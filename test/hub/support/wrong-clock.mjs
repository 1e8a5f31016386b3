// Sets the clock of this process two hours ahead. Each SIGUSR2 corrects the clock, or makes it wrong again.
const { now } = Date
let isWrong = true
Date.now = () => now() + (isWrong ? 7_200_000 : 0)
process.on('SIGUSR2', () => (isWrong = !isWrong))
