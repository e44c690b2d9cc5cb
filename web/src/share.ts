/**
 * Returns the address of this page for links that others get. A node names the mesh's shared URL as the canonical one
 * if the page was opened at an address of that node alone.
 */
export const sharedPage = (): string =>
  document.querySelector<HTMLLinkElement>('link[rel=canonical]')?.href ?? location.href
