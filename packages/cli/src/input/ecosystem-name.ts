export function isEcosystemFile(path: string): boolean {
  return /^[^-].*\.(config\.[cm]?js|json|ya?ml)$/i.test(path)
}
