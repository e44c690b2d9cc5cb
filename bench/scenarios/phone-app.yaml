# A phone app: many devices wait to be rung, and half of the rings become short calls without video.
regions:
  eu-west: {cloud: aws, place: eu-west-1, machine: c5.xlarge}
  ap-south: {cloud: aws, place: ap-south-1, machine: c5.xlarge}
calls_per_hour:
  eu-west: 8000
  ap-south: 16000
  eu-west/ap-south: 1000
sizes: {2: 1}
minutes: 3
video_share: 0
relayed_share: 8%
rings: {devices: 1000000, per_hour: 50000, pushes_per_ring: 2}
