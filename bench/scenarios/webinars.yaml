# Eight webinars a month and nothing between them. A cloud without autoscaling bills their machines all month.
regions:
  eu-west: {cloud: aws, place: eu-west-1, machine: c5.xlarge}
  us-east: {cloud: aws, place: us-east-1, machine: c5.xlarge}
redundancy: node
audiences:
  - from: eu-west
    microphones: 2
    cameras: 1
    viewers: {eu-west: 5000, us-east: 4000}
    minutes: 60
    per_month: 8
