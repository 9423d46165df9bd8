package lockd

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

type vector struct {
	message proto.Message
	bytes   []byte
}

// readVectors returns the protocol's test vectors for the opcodes that the client uses.
func readVectors(t testing.TB) (vectors []vector) {
	text, err := os.ReadFile("../../protocol/example_frames.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```frame\n\\S+ (\\S+) [^\n]*\n(.*?)----\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		kind, unknown := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("lockd.internal.pb." + block[1]))
		whole, _ := hex.DecodeString(strings.Join(strings.Fields(block[3]), ""))
		if unknown == nil && messageOf[whole[8]] != nil {
			message := kind.New().Interface()
			if err := prototext.Unmarshal([]byte(block[2]), message); err != nil {
				t.Fatal(err)
			}
			vectors = append(vectors, vector{message, whole})
		}
	}
	if len(vectors) < 25 {
		t.Fatalf("only %d vectors", len(vectors))
	}
	return vectors
}

func TestFramesMatchTheVectors(t *testing.T) {
	for _, v := range readVectors(t) {
		op, flags, id := opcode(v.bytes[8]), v.bytes[9], binary.LittleEndian.Uint32(v.bytes[12:])
		if encoded := appendFrame(nil, op, flags, id, v.message); !bytes.Equal(encoded, v.bytes) {
			t.Errorf("%v is encoded as %x", v.message, encoded)
		}
		if flags == 0 && (id != 0 || op == opHello) { // Only clients send it.
			continue
		}
		if f, err := newFrameReader(bytes.NewReader(v.bytes)).next(); err != nil || f.op != op || f.id != id || !proto.Equal(f.message, v.message) {
			t.Errorf("%v is decoded as %v, %v", v.message, f, err)
		}
		for i := range v.bytes {
			damaged := append([]byte(nil), v.bytes...)
			damaged[i] ^= 1 << (i % 8)
			if _, err := newFrameReader(bytes.NewReader(damaged)).next(); err == nil {
				t.Errorf("%v is accepted with damage in byte %d", v.message, i)
			}
		}
	}
}

// FuzzFrameReader checks that the reader accepts only what it can encode again, and that the result
// does not depend on how the network splits the bytes.
func FuzzFrameReader(f *testing.F) {
	for _, v := range readVectors(f) {
		f.Add(v.bytes, false)
		f.Add(append(v.bytes, v.bytes...), true)
	}
	f.Fuzz(func(t *testing.T, data []byte, repairsHeader bool) {
		if data = append([]byte(nil), data...); repairsHeader && len(data) >= headerBytes {
			if length := binary.LittleEndian.Uint32(data); length < headerBytes || length > uint32(len(data)) {
				binary.LittleEndian.PutUint32(data, uint32(len(data)))
			}
			binary.LittleEndian.PutUint32(data[4:], checksum(data[:binary.LittleEndian.Uint32(data)]))
		}
		whole, split := newFrameReader(bytes.NewReader(data)), newFrameReader(iotest.OneByteReader(bytes.NewReader(data)))
		for {
			isReady := whole.hasFrame()
			first, err := whole.next()
			second, splitError := split.next()
			if err != nil || splitError != nil {
				if err == nil || splitError == nil || err.Error() != splitError.Error() ||
					!errors.Is(err, errProtocol) && (err != io.EOF || isReady) {
					t.Fatalf("the errors are %v and %v", err, splitError)
				}
				return
			}
			if first.op != second.op || first.id != second.id || !proto.Equal(first.message, second.message) {
				t.Fatalf("%v differs from %v", first, second)
			}
			if _, err := proto.Marshal(first.message); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Protobuf panics at the start of a program that registers a path or a full name twice. A program
// may have a lock.proto of its own, or code that was generated from lockd's.
func TestProtobufNamesAreLeftToTheProgram(t *testing.T) {
	for _, path := range []string{"lock.proto", "protocol/lock.proto", "lockd/lock.proto"} {
		if _, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
			t.Error("the client has registered the file", path)
		}
	}
	for _, name := range []protoreflect.FullName{"", "pb", "lockd", "lockd.pb"} {
		if protoregistry.GlobalFiles.NumFilesByPackage(name) > 0 {
			t.Error("the client has registered types in the package", name)
		}
	}
}
