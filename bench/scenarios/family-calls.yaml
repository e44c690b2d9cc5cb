# Two or three people, mostly with video, mostly in one region, over six of them: what a messenger has.
regions:
  us-east: {cloud: aws, place: us-east-1, machine: c5.xlarge}
  ap-southeast: {cloud: aws, place: ap-southeast-1, machine: c5.xlarge}
  sa-east: {cloud: aws, place: sa-east-1, machine: c5.xlarge}
  eu-west: {cloud: aws, place: eu-west-1, machine: c5.xlarge}
  eu-central: {cloud: hetzner, place: fsn1, machine: ccx23}
  ap-south: {cloud: aws, place: ap-south-1, machine: c5.xlarge}
calls_per_hour:
  us-east: 9000
  ap-southeast: 5000
  sa-east: 7000
  eu-west: 6000
  eu-central: 6000
  ap-south: 20000
  us-east/ap-south: 900
  us-east/sa-east: 600
  eu-west/ap-south: 800
  ap-southeast/ap-south: 500
sizes: {2: 0.93, 3: 0.05, 4: 0.02}
minutes: 9
video_share: 0.85
peak_factor: 3
