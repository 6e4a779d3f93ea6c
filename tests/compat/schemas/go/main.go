// franz-go's sr, with hamba/avro and Google's Protobuf. libraries.py describes the lines that it reads and prints.
package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type order struct {
	ID       int `json:"id"`
	Customer struct {
		Name string `json:"name"`
	} `json:"customer"`
	Prices []float64         `json:"prices"`
	Labels map[string]string `json:"labels"`
}

var (
	registry  = must(sr.NewClient(sr.URLs(os.Getenv("REGISTRY"))))
	avroCodec = avro.Config{TagKey: "json"}.Freeze()
)

func succeed(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	succeed(err)
	return value
}

// fetch returns the texts of a schema and of its references by their names. The schema's own name is "order".
func fetch(ctx context.Context, id int) map[string]string {
	schema := must(registry.SchemaByID(ctx, id))
	texts := map[string]string{"order": schema.Schema}
	for _, it := range schema.References {
		texts[it.Name] = must(registry.SchemaByVersion(ctx, it.Subject, it.Version)).Schema.Schema
	}
	return texts
}

func avroOptions(id int) []sr.EncodingOpt {
	texts, names := fetch(context.Background(), id), &avro.SchemaCache{}
	if customer, found := texts["shop.Customer"]; found {
		must(avro.ParseWithCache(customer, "", names))
	}
	schema := must(avro.ParseWithCache(texts["order"], "", names))
	return []sr.EncodingOpt{
		sr.EncodeFn(func(value any) ([]byte, error) { return avroCodec.Marshal(schema, value) }),
		sr.DecodeFn(func(bytes []byte, value any) error { return avroCodec.Unmarshal(schema, bytes, value) }),
	}
}

func protobufOptions(id int) []sr.EncodingOpt {
	files := &descriptorpb.FileDescriptorSet{}
	for name, text := range fetch(sr.WithParams(context.Background(), sr.Format("serialized")), id) {
		file := &descriptorpb.FileDescriptorProto{}
		succeed(proto.Unmarshal(must(base64.StdEncoding.DecodeString(text)), file))
		file.Name = &name
		files.File = append(files.File, file)
	}
	descriptor := must(must(protodesc.NewFiles(files)).FindDescriptorByName("shop.Order"))
	message := dynamicpb.NewMessage(descriptor.(protoreflect.MessageDescriptor))
	return []sr.EncodingOpt{
		sr.Index(0),
		sr.EncodeFn(func(value any) ([]byte, error) {
			succeed(protojson.Unmarshal(must(json.Marshal(value)), message))
			return proto.Marshal(message)
		}),
		sr.DecodeFn(func(bytes []byte, value any) error {
			succeed(proto.Unmarshal(bytes, message))
			return json.Unmarshal(must(protojson.Marshal(message)), value)
		}),
	}
}

func serde(id int) *sr.Serde {
	options := []sr.EncodingOpt{sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal)}
	switch must(registry.SchemaByID(context.Background(), id)).Type {
	case sr.TypeAvro:
		options = avroOptions(id)
	case sr.TypeProtobuf:
		options = protobufOptions(id)
	}
	result := sr.NewSerde()
	result.Register(id, order{}, options...)
	return result
}

func register(format, subject, path string, references ...sr.SchemaReference) sr.SubjectSchema {
	schema := sr.Schema{Schema: string(must(os.ReadFile(path))), References: references}
	succeed(schema.Type.UnmarshalText([]byte(format)))
	return must(registry.CreateSchema(context.Background(), subject, schema))
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		verb, format, ending, name, topic, input := words[0], words[1], words[2], words[3], words[4], words[5]
		var value order
		if verb == "write" {
			customer := register(format, name, "shop/customer."+ending)
			reference := sr.SchemaReference{Name: name, Subject: name, Version: customer.Version}
			id := register(format, topic+"-value", "shop/order."+ending, reference).ID
			succeed(json.Unmarshal([]byte(input), &value))
			fmt.Printf("%x\n", serde(id).MustEncode(value))
		} else {
			bytes := must(hex.DecodeString(input))
			id, _, err := sr.NewSerde().DecodeID(bytes)
			succeed(serde(must(id, err)).Decode(bytes, &value))
			fmt.Printf("%s\n", must(json.Marshal(value)))
		}
	}
}
