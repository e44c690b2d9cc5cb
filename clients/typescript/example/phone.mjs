// A phone in the terminal: node phone.mjs URL TOKEN [USER]. It rings USER, and answers every call.
import { Phone } from '@meridian/client'

const [urls, token, callee] = process.argv.slice(2)
const phone = new Phone({ urls, token })

let answered
phone.subscribe(({ status, call }) => {
  console.log(status, call ? `${call.phase} ${call.encryption.status}` : 'idle')
  if (call?.phase === 'incoming' && call.record.id !== answered) {
    answered = call.record.id
    phone.answer().catch((err) => console.error(err.message))
  }
  // An app gives call.connection and the keys of call.encryption to LiveKit's SDK here.
})

await phone.start()
if (callee) await phone.call(callee)
