// Line icons on a 24-unit grid, drawn for this page.
import type { ReactNode } from 'react'

function icon(children: ReactNode) {
  return function Icon({ size = 22 }: { size?: number }) {
    return (
      <svg width={size} height={size} viewBox="0 0 24 24" fill="none" stroke="currentColor" strokeWidth="1.9" strokeLinecap="round" strokeLinejoin="round" aria-hidden="true">
        {children}
      </svg>
    )
  }
}

const microphone = <><rect x="9" y="3" width="6" height="11" rx="3" /><path d="M5.500 11.500a6.500 6.500 0 0 0 13 0M12 18v3" /></>
const camera = <><rect x="3" y="6.500" width="12" height="11" rx="2.500" /><path d="m15 11 5.200-3.200a.5.500 0 0 1 .8.4v7.600a.5.500 0 0 1-.8.4L15 13" /></>
const slash = <path d="M4 4l16 16" />

export const MicIcon = icon(microphone)
export const MicOffIcon = icon(<>{microphone}{slash}</>)
export const CameraIcon = icon(camera)
export const CameraOffIcon = icon(<>{camera}{slash}</>)
export const ScreenIcon = icon(<><rect x="3" y="4.500" width="18" height="12" rx="2.500" /><path d="M12 13.500v-6m-2.500 2.500L12 7.500l2.500 2.500M8.500 20h7" /></>)
export const ChatIcon = icon(<path d="M4 6.500A2.500 2.500 0 0 1 6.500 4h11A2.500 2.500 0 0 1 20 6.500v7a2.500 2.500 0 0 1-2.500 2.500H10l-4.300 3.600a.4.400 0 0 1-.7-.3V16A2.500 2.500 0 0 1 4 13.500z" />)
export const InviteIcon = icon(<><circle cx="10" cy="8" r="3.500" /><path d="M3.500 19.500a6.500 6.500 0 0 1 11-4.700M18.500 14.500v6m-3-3h6" /></>)
export const InfoIcon = icon(<><circle cx="12" cy="12" r="8.500" /><path d="M12 11v5M12 8v.1" /></>)
export const LeaveIcon = icon(<path d="M3.600 14.900c-.9-1.100-.8-2.700.3-3.600 4.700-3.900 11.500-3.900 16.200 0 1.100.9 1.200 2.500.3 3.600l-.6.700a1 1 0 0 1-1.200.2l-2.500-1.300a1 1 0 0 1-.5-.9v-1.500a11 11 0 0 0-7.200 0v1.500a1 1 0 0 1-.5.9l-2.500 1.300a1 1 0 0 1-1.200-.2z" fill="currentColor" stroke="none" />)
export const CloseIcon = icon(<path d="M6 6l12 12M18 6 6 18" />)
export const SendIcon = icon(<path d="M12 19V5m-6 6 6-6 6 6" />)
export const CheckIcon = icon(<path d="m5 12.500 4.500 4.500L19 7.500" />)
export const ChevronIcon = icon(<path d="m7 10 5 5 5-5" />)
export const GlobeIcon = icon(<><circle cx="12" cy="12" r="8.500" /><path d="M12 3.500c-4.500 5-4.500 12 0 17M12 3.500c4.500 5 4.500 12 0 17M3.800 12h16.400" /></>)
export const AlertIcon = icon(<><path d="M12 8.500v4.500M12 16.200v.1" /><circle cx="12" cy="12" r="8.500" /></>)
export const LockIcon = icon(<><rect x="5" y="10.500" width="14" height="10" rx="2.500" /><path d="M8 10.500V8a4 4 0 0 1 8 0v2.500" /></>)
export const SpeakerIcon = icon(<path d="M4 9.500v5h3.500L12 18.500v-13L7.500 9.500zM15.500 9a4 4 0 0 1 0 6M18 6.500a8 8 0 0 1 0 11" />)
export const SpeakerOffIcon = icon(<path d="M4 9.500v5h3.500L12 18.500v-13L7.500 9.500zM16 9.500l5 5m0-5-5 5" />)
export const ExpandIcon = icon(<path d="M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5" />)
export const ShrinkIcon = icon(<path d="M9 4v5H4M20 9h-5V4M15 20v-5h5M4 15h5v5" />)
export const BroadcastIcon = icon(<><circle cx="12" cy="12" r="1.800" /><path d="M8 8a5.700 5.700 0 0 0 0 8M16 8a5.700 5.700 0 0 1 0 8M5 5.500a9.500 9.500 0 0 0 0 13M19 5.500a9.500 9.500 0 0 1 0 13" /></>)
export const PhoneIcon = icon(<path d="M5.500 4h3l1.700 4.300-2.100 1.600a11.500 11.500 0 0 0 6 6l1.600-2.100L20 15.500v3a1.600 1.600 0 0 1-1.700 1.500A15.500 15.500 0 0 1 4 5.700 1.600 1.600 0 0 1 5.500 4z" />)
export const PeopleIcon = icon(<><circle cx="9" cy="8.500" r="3.300" /><path d="M3 19.500a6 6 0 0 1 12 0M15.500 5.500a3.300 3.300 0 0 1 0 6M18 14.400a6 6 0 0 1 3 5.100" /></>)
export const ClockIcon = icon(<><circle cx="12" cy="12" r="8.500" /><path d="M12 7.500V12l3 2" /></>)
export const DialIcon = icon(<path strokeWidth="3.200" d="M6 5h0M12 5h0M18 5h0M6 10h0M12 10h0M18 10h0M6 15h0M12 15h0M18 15h0M12 20h0" />)
export const SettingsIcon = icon(<><path d="M4 7.500h8m5 0h3M4 16.500h3m5 0h8" /><circle cx="14.500" cy="7.500" r="2.500" /><circle cx="9.500" cy="16.500" r="2.500" /></>)
export const BellIcon = icon(<path d="M6.500 10a5.500 5.500 0 0 1 11 0v4l1.800 3H4.700l1.800-3zM10.300 20h3.400" />)
export const IncomingIcon = icon(<path d="M18 6 6 18m0-9v9h9" />)
export const OutgoingIcon = icon(<path d="M6 18 18 6M9 6h9v9" />)
export const FlipIcon = icon(<path d="M4.500 11a7.600 7.600 0 0 1 14-3m.5-4v4.500h-4.500M19.500 13a7.600 7.600 0 0 1-14 3M5 20v-4.500h4.500" />)
export const FloatIcon = icon(<><rect x="3" y="5" width="18" height="14" rx="2.500" /><rect x="12" y="11.500" width="6" height="4.500" rx="1" fill="currentColor" /></>)
export const RecordIcon = icon(<><circle cx="12" cy="12" r="8.500" /><circle cx="12" cy="12" r="3.500" fill="currentColor" /></>)
export const StopIcon = icon(<rect x="7" y="7" width="10" height="10" rx="1.500" fill="currentColor" />)
export const PlayIcon = icon(<path d="M8 5.500v13L18.500 12z" fill="currentColor" />)
export const DownloadIcon = icon(<path d="M12 4v11m-4.500-4.500L12 15l4.500-4.500M5 19.500h14" />)
export const DeleteIcon = icon(<path d="M4.500 7h15M9.500 7V4.500h5V7M6.500 7l.8 12.500h9.400L17.500 7M10.300 11v5m3.400-5v5" />)
export const MoreIcon = icon(<path strokeWidth="3.400" d="M5.500 12h0M12 12h0M18.500 12h0" />)
export const HandIcon = icon(<path d="M8 13V6a1.500 1.500 0 0 1 3 0v5V4.500a1.500 1.500 0 0 1 3 0V11 5.500a1.500 1.500 0 0 1 3 0v6-3a1.500 1.500 0 0 1 3 0v6a6.500 6.500 0 0 1-11.700 3.900L4.300 13a1.500 1.500 0 0 1 2.300-1.800z" />)
export const CaptionsIcon = icon(<><rect x="3" y="5" width="18" height="14" rx="2.500" /><path d="M7 11.500h2m3 0h5M7 15h6m3 0h1" /></>)
export const LinkIcon = icon(<path d="M10 14a4 4 0 0 0 5.700 0l3.100-3.100a4 4 0 0 0-5.700-5.700L12 6.300M14 10a4 4 0 0 0-5.700 0l-3.100 3.100a4 4 0 0 0 5.700 5.700l1.100-1.100" />)
export const KeyIcon = icon(<><circle cx="8" cy="15.500" r="4" /><path d="M11 12.500 19.500 4M16.500 7l3 3M14 9.500l2 2" /></>)
export const DeviceIcon = icon(<><rect x="6.500" y="3" width="11" height="18" rx="2.500" /><path d="M11 17.500h2" /></>)

/** The logo: a globe with two meridians and the sun. */
export function Logo({ size = 32 }: { size?: number }) {
  return (
    <svg width={size} height={size} viewBox="0 0 32 32" aria-hidden="true" className="logo">
      <rect width="32" height="32" rx="9" className="logo-tile" />
      <g fill="none" stroke="#fff" strokeWidth="2" strokeLinecap="round">
        <circle cx="16" cy="16" r="9" />
        <path d="M16 7c-5 5.500-5 12.500 0 18M16 7c5 5.500 5 12.500 0 18" />
      </g>
      <circle cx="16" cy="16" r="2.600" fill="#ffd166" />
    </svg>
  )
}
