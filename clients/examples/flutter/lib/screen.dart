// A tile for each camera that is on. Without a call, the screen offers the calls that can move to this device.
import 'package:flutter/material.dart';
import 'package:livekit_client/livekit_client.dart' as lk;
import 'package:meridian_client/meridian_client.dart';

import 'media.dart';
import 'phone.dart';

Widget callScreen() => StreamBuilder(
  stream: phone.states,
  builder: (_, _) => ListenableBuilder(
    listenable: Listenable.merge([room, camera]),
    builder: (_, _) => Column(
      children: [
        if (room.value case final joined?)
          Expanded(
            child: ListenableBuilder(listenable: joined, builder: (_, _) => _tiles(joined)),
          ),
        Wrap(spacing: 8, children: _controls(phone.state)),
      ],
    ),
  ),
);

Widget _tiles(lk.Room joined) => Column(
  children: [
    for (final person in <lk.Participant>[...joined.remoteParticipants.values, ?joined.localParticipant])
      if (person.getTrackPublicationBySource(lk.TrackSource.camera) case lk.TrackPublication(
        muted: false,
        :final lk.VideoTrack track,
      ))
        Expanded(key: ObjectKey(track), child: lk.VideoTrackRenderer(track)),
  ],
);

List<Widget> _controls(PhoneState state) => switch (state.call) {
  null => [
    if (state.ended case final ended?) Text(ended.moved ? 'Moved to another device' : 'Ended: ${ended.reason.name}'),
    _button('Call Bob', () {
      camera.value = true;
      phone.call(['bob'], video: true).ignore(); // A failure appears in state.ended.
    }),
    for (final call in state.joinable)
      _button('Join ${call.title ?? 'the call'}', () {
        camera.value = false;
        phone.joinCall(call.id).ignore();
      }),
  ],
  IncomingCall() => [const Text('Ringing')],
  final call => [
    Text('Encryption: ${call.encryption.status.name}'),
    _button(call.muted ? 'Unmute' : 'Mute', () => phone.setMuted(!call.muted)),
    if (call.record?.video ?? false)
      _button(camera.value ? 'Stop video' : 'Start video', () => camera.value = !camera.value),
    _button('Hang up', phone.hangUp),
  ],
};

Widget _button(String label, VoidCallback action) => FilledButton(onPressed: action, child: Text(label));
