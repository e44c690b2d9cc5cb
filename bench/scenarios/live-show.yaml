# A weekly show from OBS. The first 2,000 viewers get WebRTC, and the other 98,000 get HLS by a CDN.
regions:
  us-east: {cloud: aws, place: us-east-1, machine: c5.xlarge}
  eu-west: {cloud: aws, place: eu-west-1, machine: c5.xlarge}
  ap-south: {cloud: aws, place: ap-south-1, machine: c5.xlarge}
redundancy: node
audiences:
  - from: us-east
    microphones: 1
    cameras: 1
    encoder: {passthrough: false}   # OBS sends B-frames by default, so its video is transcoded
    viewers: {us-east: 60000, eu-west: 30000, ap-south: 10000}
    webrtc_viewers: 2000
    minutes: 60
    per_month: 4
