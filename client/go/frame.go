package lockd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// docs/reference/protocol.md describes frames and opcodes.
type opcode uint8

const (
	opHello        opcode = 1
	opReason       opcode = 2
	opOpen         opcode = 16
	opAttach       opcode = 17
	opKeepAlive    opcode = 18
	opClose        opcode = 19
	opPing         opcode = 20
	opAbandon      opcode = 22
	opAcquire      opcode = 32
	opRelease      opcode = 33
	opCancel       opcode = 34
	opOutcome      opcode = 35
	opSessionEnded opcode = 36
	opNotLeader    opcode = 37
	opHoldMarked   opcode = 39
	opGetLock      opcode = 48
	opStatus       opcode = 51
	opWatch        opcode = 52
)

const (
	headerBytes   = 16
	frameBytesMax = 64 << 10
	flagReply     = 1
	flagError     = 2
)

// messageOf has the type of the message that a node sends with each opcode.
var messageOf = [256]proto.Message{
	opHello: &pb.ServerHello{}, opReason: &pb.Reason{}, opOpen: &pb.OpenSessionReply{},
	opAttach: &pb.AttachSessionReply{}, opKeepAlive: &pb.KeepAliveReply{},
	opClose: &pb.CloseSessionReply{}, opPing: &pb.PingReply{}, opAcquire: &pb.AcquireReply{},
	opRelease: &pb.ReleaseReply{}, opCancel: &pb.CancelReply{}, opOutcome: &pb.AcquireOutcome{},
	opSessionEnded: &pb.SessionEnded{}, opNotLeader: &pb.NotLeader{}, opHoldMarked: &pb.HoldMarked{},
	opGetLock: &pb.GetLockReply{}, opStatus: &pb.StatusReply{}, opWatch: &pb.WatchReply{},
	opAbandon: &pb.AbandonSessionReply{},
}

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errProtocol = errors.New("protocol error")
)

type frame struct {
	op      opcode
	id      uint32        // 0 unless the frame is the reply to a request
	message proto.Message // a *pb.Error, or of the type in messageOf
}

func checksum(whole []byte) uint32 {
	return crc32.Update(crc32.Checksum(whole[:4], castagnoli), castagnoli, whole[8:])
}

func appendFrame(out []byte, op opcode, flags byte, id uint32, message proto.Message) []byte {
	start := len(out)
	out = append(out, make([]byte, headerBytes)...)
	// Encoding cannot fail, because the messages have neither strings nor required fields.
	out, _ = proto.MarshalOptions{}.MarshalAppend(out, message)
	whole := out[start:]
	binary.LittleEndian.PutUint32(whole, uint32(len(whole)))
	whole[8], whole[9] = byte(op), flags
	binary.LittleEndian.PutUint32(whole[12:], id)
	binary.LittleEndian.PutUint32(whole[4:], checksum(whole))
	return out
}

// A frameReader decodes the frames that a node sends. After an error, it is unusable.
type frameReader struct {
	in *bufio.Reader
	// The two most frequent replies reuse their memory, so they are valid only until the next frame.
	acquired *pb.AcquireReply
	released *pb.ReleaseReply
}

func newFrameReader(in io.Reader) frameReader {
	return frameReader{bufio.NewReaderSize(in, frameBytesMax), &pb.AcquireReply{}, &pb.ReleaseReply{}}
}

// hasFrame reports whether next can return a frame without blocking.
func (r frameReader) hasFrame() bool {
	if r.in.Buffered() < headerBytes {
		return false
	}
	head, _ := r.in.Peek(4)
	return binary.LittleEndian.Uint32(head) <= uint32(r.in.Buffered())
}

// newMessage returns a message that is empty, apart from a stamp that nothing reads.
func (r frameReader) newMessage(op opcode, flags byte) proto.Message {
	switch {
	case flags&flagError != 0:
		return &pb.Error{}
	case op == opAcquire:
		*r.acquired = pb.AcquireReply{Stamp: r.acquired.Stamp}
		return r.acquired
	case op == opRelease:
		*r.released = pb.ReleaseReply{Stamp: r.released.Stamp}
		return r.released
	}
	return messageOf[op].ProtoReflect().New().Interface()
}

func (r frameReader) next() (frame, error) {
	head, err := r.in.Peek(4)
	if err != nil {
		return frame{}, err
	}
	length := binary.LittleEndian.Uint32(head)
	if length < headerBytes || length > frameBytesMax {
		return frame{}, fmt.Errorf("%w: this is not the client port of a lockd node, or the node requires TLS", errProtocol)
	}
	whole, err := r.in.Peek(int(length))
	if err != nil {
		return frame{}, err
	}
	if checksum(whole) != binary.LittleEndian.Uint32(whole[4:]) {
		return frame{}, fmt.Errorf("%w: a frame has a wrong checksum", errProtocol)
	}
	f := frame{op: opcode(whole[8]), id: binary.LittleEndian.Uint32(whole[12:])}
	flags := whole[9]
	if messageOf[f.op] == nil || flags&^(flagReply|flagError) != 0 || whole[10]|whole[11] != 0 {
		return frame{}, fmt.Errorf("%w: a frame with opcode %d has an invalid header", errProtocol, f.op)
	}
	f.message = r.newMessage(f.op, flags)
	if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(whole[headerBytes:], f.message); err != nil {
		return frame{}, fmt.Errorf("%w: a frame with opcode %d cannot be parsed", errProtocol, f.op)
	}
	_, err = r.in.Discard(int(length))
	return f, err
}
