/** The first that matches counts, since browsers and systems also name those that they descend from. */
const browsers = { Edge: /Edg\w*\//, Opera: /OPR\//, 'Samsung Internet': /SamsungBrowser/, Firefox: /Firefox|FxiOS/, Chrome: /Chrome|CriOS/, Safari: /Safari/ }
const systems = { iPhone: /iPhone/, iPad: /iPad/, Android: /Android/, ChromeOS: /CrOS/, Windows: /Windows/, Mac: /Macintosh/, Linux: /Linux/ }

/** Names this device in the user's list, in no language. */
export function deviceName({ userAgent, maxTouchPoints }: Pick<Navigator, 'userAgent' | 'maxTouchPoints'>): string {
  const [system, browser] = [systems, browsers].map((known) => Object.entries(known).find(([, pattern]) => pattern.test(userAgent))?.[0])
  return [system === 'Mac' && maxTouchPoints > 1 ? 'iPad' : system, browser].filter(Boolean).join(' · ') // An iPad claims to be a Mac.
}
