// What the app needs of your own servers. Replace both addresses.

/** The mesh's one name for all nodes. */
export const meshUrl = 'https://call.example.org'

/** Returns a token of the user who is signed in, or undefined if nobody is. */
export async function getToken(): Promise<string | undefined> {
  const res = await fetch('https://app.example.org/call-token', { credentials: 'include' })
  if (res.status === 401) return undefined
  if (!res.ok) throw new Error(`the backend gave no token: status ${res.status}`)
  return res.text()
}
