package schemas

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// mainFile is the name of the file that is the schema itself. No import has such a name.
const mainFile = "the schema"

type protobufSchema struct {
	file       protoreflect.FileDescriptor
	descriptor *descriptorpb.FileDescriptorProto
}

func parseProtobuf(source string, references []Reference) (*Schema, error) {
	c := newProtobufCompiler(references)
	file, text, err := c.compile(mainFile, source)
	if err != nil && !errors.Is(err, ErrTooLarge) {
		strictErr := err
		c = newProtobufCompiler(references)
		c.readsDialect = true
		file, text, err = c.compile(mainFile, source)
		if err != nil && strings.HasSuffix(strictErr.Error(), err.Error()) {
			err = strictErr // it is the same error, with its line
		}
	}
	if err != nil {
		return nil, err
	}
	descriptor := file.FileDescriptorProto()
	normal, err := normalDescriptor(descriptor)
	if err != nil {
		return nil, err
	}
	normal += strings.Join(slices.Sorted(slices.Values(c.unknownOptions)), "\n")
	parsed := &protobufSchema{file: file, descriptor: descriptor}
	return &Schema{kind: Protobuf, text: text, normal: normal, protobuf: parsed}, nil
}

// ProtobufFile returns the descriptor of a Protobuf schema, and nil for the other types.
func (s *Schema) ProtobufFile() protoreflect.FileDescriptor {
	if s.protobuf == nil {
		return nil
	}
	return s.protobuf.file
}

// Serialized returns what a registry answers to format=serialized: for Protobuf the descriptor in Base64, and for the
// other types the text.
func (s *Schema) Serialized() (string, error) {
	if s.protobuf == nil {
		return s.text, nil
	}
	descriptor := proto.CloneOf(s.protobuf.descriptor)
	descriptor.Name = proto.String("default") // what clients call a file that nothing imports
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(descriptor)
	return base64.StdEncoding.EncodeToString(encoded), err
}

// protobufCompiler takes the steps of protocompile.Compiler one after the other, without its goroutines.
type protobufCompiler struct {
	texts   map[string]string
	files   map[string]linker.File // nil while a file's imports are compiled
	symbols linker.Symbols
	cost    protobufCost
	// depth counts the files whose imports are being compiled.
	depth int

	// readsDialect allows what Confluent's parser does (protobuf_dialect.go). Only then are the fields below it used.
	readsDialect bool
	// unknownOptions describes the options of the main file that nothing defines.
	unknownOptions []string
	// enumValues has the full names of the values of all enums so far.
	enumValues map[string]bool
}

func newProtobufCompiler(references []Reference) *protobufCompiler {
	c := &protobufCompiler{texts: map[string]string{}, files: map[string]linker.File{}, enumValues: map[string]bool{}}
	for _, ref := range references {
		c.texts[ref.Name] = ref.Text
	}
	return c
}

// compile returns a file and its text, which is new if it came as a descriptor.
func (c *protobufCompiler) compile(name, text string) (linker.Result, string, error) {
	descriptor := decodeDescriptor(text)
	if descriptor == nil {
		file, err := c.compileText(name, text)
		return file, text, err
	}
	text, err := c.print(descriptor)
	if err != nil {
		return nil, "", fmt.Errorf("the descriptor in Base64: %w", err)
	}
	file, err := c.compileText(name, text)
	if err != nil {
		return nil, "", fmt.Errorf("the descriptor in Base64, as text: %w", err)
	}
	if !sameMessages(descriptor.GetMessageType(), file.FileDescriptorProto().GetMessageType()) {
		return nil, "", errors.New("no text has the messages in the order of this descriptor; register the .proto file")
	}
	return file, text, nil
}

func (c *protobufCompiler) compileText(name, text string) (linker.Result, error) {
	if err := checkProtobufDepth(text); err != nil {
		return nil, err
	}
	if c.readsDialect {
		text = withUsualInfinity(text)
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, withLine(err)
	}
	// The validation is among the costly steps, so it comes after the estimate.
	parsed, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, withLine(err)
	}
	if err := checkProtobufNames(parsed.FileDescriptorProto()); err != nil {
		return nil, err
	}
	imported, err := c.importAll(parsed.FileDescriptorProto().GetDependency())
	if err != nil {
		return nil, err
	}
	if err := c.cost.add(parsed.FileDescriptorProto(), imported); err != nil {
		return nil, err
	}
	if c.readsDialect {
		if err := c.cost.addCopyOfNames(imported); err != nil {
			return nil, err
		}
		return c.linkDialect(tree, parsed.FileDescriptorProto())
	}
	parsed, err = parser.ResultFromAST(tree, true, handler)
	if err != nil {
		return nil, withLine(err)
	}
	file, err := linker.Link(parsed, imported, &c.symbols, handler)
	if err == nil {
		_, err = options.InterpretOptions(file, handler)
	}
	if err == nil {
		err = file.ValidateOptions(handler, &c.symbols)
	}
	if err != nil {
		return nil, withLine(err)
	}
	file.RemoveAST()
	return file, nil
}

func withLine(err error) error {
	if at, ok := errors.AsType[reporter.ErrorWithPos](err); ok {
		if at.GetPosition().Line == 0 {
			return errors.New(shorten(at.Unwrap().Error()))
		}
		return fmt.Errorf("line %d: %s", at.GetPosition().Line, shorten(at.Unwrap().Error()))
	}
	return err
}

func (c *protobufCompiler) importAll(names []string) (linker.Files, error) {
	if c.depth > maxImportDepth {
		return nil, errImportsTooDeep
	}
	c.depth++
	defer func() { c.depth-- }()
	var out linker.Files
	for _, name := range names {
		file, begun := c.files[name]
		if begun && file == nil {
			return nil, fmt.Errorf("%s imports itself", shorten(name))
		}
		if !begun {
			c.files[name] = nil
			var err error
			file, err = c.importOne(name)
			if err != nil {
				return nil, err
			}
			c.files[name] = file
		}
		out = append(out, file)
	}
	return out, nil
}

// importOne prefers Protobuf's own files to references of the same name, because they import each other.
func (c *protobufCompiler) importOne(name string) (linker.File, error) {
	standard, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(name)
	if err == nil {
		return linker.NewFileRecursive(standard.Desc)
	}
	text, found := c.texts[name]
	if !found {
		_, text, found = strings.Cut(imports, "\n-- "+name+" --\n")
		text, _, _ = strings.Cut(text, "\n-- ")
	}
	if !found {
		return nil, fmt.Errorf("there is no reference for the import %s", shorten(name))
	}
	file, _, err := c.compile(name, text)
	if errors.Is(err, errImportsTooDeep) {
		return nil, err // without the name of each file on the way
	}
	if err != nil {
		return nil, inReference(name, err)
	}
	return file, nil
}

// checkProtobufDepth limits brackets, the length of a word, and the dots in a name, each of which is a level in an
// option.
func checkProtobufDepth(text string) error {
	depth := 0
	dots := 0
	wordBytes := 0
	for i := 0; i < len(text); i++ {
		wordBytes++
		if !isWordByte(text[i]) {
			wordBytes = 0
		}
		if wordBytes > maxProtobufNameBytes {
			return errLongName
		}
		switch text[i] {
		case '"', '\'':
			i = endOfString(text, i) - 1
		case '/':
			end, err := endOfComment(text, i)
			if err != nil {
				return err
			}
			i = max(i, end-1)
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth = max(0, depth-1)
		case '.':
			dots++
		case ';', '=', ',', ':':
			dots = 0
		}
		if depth > MaxDepth || dots > MaxDepth {
			return errTooDeep
		}
	}
	return nil
}

// normalDescriptor sorts what has no meaning in its order. The order of messages has one: records name a message by
// its index. That of extensions has none, and the printer of a descriptor joins the blocks that extend one message.
func normalDescriptor(descriptor *descriptorpb.FileDescriptorProto) (string, error) {
	file := proto.CloneOf(descriptor)
	for _, i := range file.GetPublicDependency() {
		file.Dependency[i] += " public"
	}
	file.PublicDependency = nil
	file.WeakDependency = nil
	slices.Sort(file.Dependency)
	sortExtensions(file.GetExtension())
	sortFields(file.GetMessageType())
	walkDescriptor(file.ProtoReflect(), "", clearEmptyOptions)
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	return string(encoded), err
}

// clearEmptyOptions makes an empty set of options the same as none. A method that ends with "{}" has such a set, and
// the printer of a descriptor ends it with ";".
func clearEmptyOptions(part protoreflect.Message, _ string) {
	holder := part.Descriptor().Fields().ByName("options")
	if holder != nil && proto.Size(part.Get(holder).Message().Interface()) == 0 {
		part.Clear(holder)
	}
}

func sortExtensions(extensions []*descriptorpb.FieldDescriptorProto) {
	slices.SortFunc(extensions, func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Or(cmp.Compare(a.GetExtendee(), b.GetExtendee()), cmp.Compare(a.GetNumber(), b.GetNumber()))
	})
}

func sortFields(messages []*descriptorpb.DescriptorProto) {
	for _, message := range messages {
		sortExtensions(message.GetExtension())
		slices.SortFunc(message.Field, func(a, b *descriptorpb.FieldDescriptorProto) int {
			return cmp.Compare(a.GetNumber(), b.GetNumber())
		})
		// Oneofs are numbered in the order of the text. Number them in the order of their first fields.
		var oneofs []*descriptorpb.OneofDescriptorProto
		moved := map[int32]int32{}
		for _, field := range message.GetField() {
			if field.OneofIndex == nil {
				continue
			}
			old := field.GetOneofIndex()
			if _, seen := moved[old]; !seen {
				moved[old] = int32(len(oneofs))
				oneofs = append(oneofs, message.GetOneofDecl()[old])
			}
			field.OneofIndex = proto.Int32(moved[old])
		}
		message.OneofDecl = oneofs
		sortFields(message.GetNestedType())
	}
}
