package cluster

import (
	"encoding/json/v2"
	"fmt"

	jsonv1 "encoding/json"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// Appender is a message that makes its JSON itself.
type Appender interface{ AppendJSON(b []byte) []byte }

// Both options keep the meaning that encoding/json gives to types and tags. The fast ones read a message once instead of twice, but refuse some types
// that encoding/json accepts, such as a struct without exported fields. The exact ones decide then.
var (
	exactJSON = jsonv1.DefaultOptionsV1()
	fastJSON  = json.JoinOptions(exactJSON, jsonv1.ReportErrorsWithLegacySemantics(false), json.MatchCaseInsensitiveNames(false))
)

// encode returns the bytes of a message. Those of a *[]byte are its own.
func encode(m any) (b []byte, err error) {
	switch m := m.(type) {
	case *[]byte:
		return *m, nil
	case proto.Message:
		b, err = proto.Marshal(m)
	case Appender:
		b = m.AppendJSON(nil)
	default:
		if b, err = json.Marshal(m, fastJSON); err != nil {
			b, err = json.Marshal(m, exactJSON)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return b, nil
}

func decode[M any](b []byte) (_ *M, err error) {
	m := new(M)
	switch into := any(m).(type) {
	case *[]byte:
		*into = b
	case proto.Message:
		err = proto.Unmarshal(b, into)
	default:
		if err = json.Unmarshal(b, m, fastJSON); err != nil {
			m = new(M)
			err = json.Unmarshal(b, m, exactJSON)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return m, nil
}

// rawCodec has gRPC carry messages that are encoded already.
type rawCodec struct{}

func (rawCodec) Name() string { return "raw" }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(*v.(*[]byte))}, nil
}

func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*[]byte) = data.Materialize()
	return nil
}
