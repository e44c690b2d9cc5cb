// Gives React Native the WebRTC of a browser. It has to run before livekit-client is loaded.
import { registerGlobals } from '@livekit/react-native'

registerGlobals()
