// The app's entry. A push runs this file without any screen, so everything but the screen is set up here.
import './src/globals'
import './src/push'
import { AppRegistry } from 'react-native'
import { App } from './src/App'

AppRegistry.registerComponent('Phone', () => App)
