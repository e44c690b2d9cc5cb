/// The client of a Meridian mesh. A [Phone] rings, answers and encrypts calls, and shows them as one [PhoneState].
///
/// It carries no media: the app hands the [Connection] and the [Encryption] of a call to LiveKit's SDK.
library;

import 'src/encryption.dart';
import 'src/mesh.dart';
import 'src/phone.dart';
import 'src/state.dart';

export 'src/account.dart';
export 'src/api.dart' show Api;
export 'src/call.dart' hide newer;
export 'src/edges.dart' show Edge;
export 'src/encryption.dart' show Encryption, EncryptionReason, EncryptionStatus;
export 'src/errors.dart';
export 'src/keys.dart' show FrameKey;
export 'src/mesh.dart' show Connection;
export 'src/message.dart';
export 'src/passkeys.dart' hide tokensOf;
export 'src/phone.dart' show Phone;
export 'src/primitives.dart';
export 'src/push.dart';
export 'src/signin.dart';
export 'src/state.dart' hide endReason;
export 'src/storage.dart' show MemoryStorage, Storage;
export 'src/tokens.dart' show TokenSource;
