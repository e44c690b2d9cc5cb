#!/bin/sh
# Makes the clips beside it: twelve pictures with a keyframe every six, in a size that the codecs have to crop.
set -eu
cd "$(dirname "$0")"
clip() { ffmpeg -v error -y -f lavfi -i testsrc2=size=100x58:rate=30 -frames:v 12 -g 6 -pix_fmt yuv420p -bitexact "$@"; }
clip -c:v libvpx-vp9 -deadline realtime -lag-in-frames 0 -b:v 40k vp9.webm
clip -c:v libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -b:v 40k av1.webm
clip -c:v libx264 -bf 0 -crf 36 -x264-params repeat-headers=1:slices=2 -bsf:v filter_units=remove_types=6 h264.mkv
clip -c:v libx265 -crf 36 -x265-params log-level=error:bframes=0:repeat-headers=1:info=0:open-gop=0 h265.mkv
# These have 36 pictures, with runs of three B-frames. The second keyframe of H.265 comes before pictures that are shown earlier.
reordered() { ffmpeg -v error -y -f lavfi -i testsrc2=size=100x58:rate=30 -frames:v 36 -g 18 -pix_fmt yuv420p -bitexact "$@"; }
reordered -c:v libx264 -bf 3 -crf 40 -x264-params repeat-headers=1:b-adapt=0 -bsf:v filter_units=remove_types=6 h264-bframes.mkv
reordered -c:v libx265 -crf 40 -x265-params log-level=error:bframes=3:b-adapt=0:repeat-headers=1:info=0 h265-bframes.mkv
