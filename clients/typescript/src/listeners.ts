/** A listener's error is the app's, and must not end a call, or keep the news from other listeners. */
export function notify<T>(listener: (value: T) => void, value: T): void {
  try {
    listener(value)
  } catch (err) {
    console.error(err)
  }
}
