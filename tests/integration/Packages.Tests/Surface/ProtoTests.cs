using Google.Protobuf.Reflection;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that the gRPC contract keeps its services, methods, fields and enum values, by name and by number.</summary>
public sealed class ProtoTests
{
    [Fact]
    public void Protobuf_descriptors_keep_every_definition_of_earlier_releases()
    {
        var files = ProgramsUnderTest.LoadAssembly("membershipd", "Membership.Proto").GetExportedTypes()
            .Select(type => type.GetProperty("Descriptor")?.GetValue(null)).OfType<FileDescriptor>();

        ReleaseBaseline.AssertNothingRemoved("proto-definitions", files.SelectMany(file =>
            file.Services.SelectMany(service => service.Methods).Select(Describe)
            .Concat(file.MessageTypes.SelectMany(Describe)).Concat(file.EnumTypes.SelectMany(Describe))));
    }

    private static string Describe(MethodDescriptor method) =>
        $"rpc {method.FullName}({(method.IsClientStreaming ? "stream " : "")}{method.InputType.FullName}) "
        + $"returns ({(method.IsServerStreaming ? "stream " : "")}{method.OutputType.FullName})";

    private static IEnumerable<string> Describe(MessageDescriptor message) =>
    [
        $"message {message.FullName}",
        .. message.Fields.InFieldNumberOrder().Select(Describe),
        .. message.NestedTypes.SelectMany(Describe),
        .. message.EnumTypes.SelectMany(Describe),
    ];

    private static string Describe(FieldDescriptor field)
    {
        var proto = field.ToProto();
        var label = field.RealContainingOneof is { } oneof ? $"oneof({oneof.Name}) "
            : field.IsRepeated ? "repeated "
            : proto.Proto3Optional ? "optional " : "";
        var type = proto.HasTypeName ? proto.TypeName : $"{proto.Type}";
        return $"field {field.FullName} = {field.FieldNumber} {label}{type} json={field.JsonName}";
    }

    private static IEnumerable<string> Describe(EnumDescriptor type) =>
        type.Values.Select(value => $"enum {type.FullName}.{value.Name} = {value.Number}");
}
