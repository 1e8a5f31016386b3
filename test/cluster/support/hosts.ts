export { addressOf, CONCLAVE, Hosts } from '../../../bench/support/hosts.ts'
