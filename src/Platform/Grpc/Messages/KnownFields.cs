using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace Membership.Grpc.Messages;

/// <summary>Parses protobuf messages while discarding unknown fields.</summary>
/// <remarks>
/// Messages are never forwarded, so unknown fields are not needed. Keeping them is a memory risk: a 2-byte unknown group takes about 600
/// bytes, so a 4 MiB request could take more than a gigabyte.
/// </remarks>
public static class KnownFields
{
    /// <summary>Returns a copy of the method whose request parser discards unknown fields.</summary>
    public static Method<TRequest, TResponse> OfRequests<TRequest, TResponse>(Method<TRequest, TResponse> method)
        where TRequest : class
        where TResponse : class
    {
        ArgumentNullException.ThrowIfNull(method);
        return new Method<TRequest, TResponse>(
            method.Type, method.ServiceName, method.Name, DiscardUnknownFields(method.RequestMarshaller), method.ResponseMarshaller);
    }

    private static Marshaller<T> DiscardUnknownFields<T>(Marshaller<T> marshaller)
        where T : class
    {
        if (!typeof(IMessage).IsAssignableFrom(typeof(T))) return marshaller;   // raw bytes, or a type with a custom parser
        var parser = ParserOf((IMessage)marshaller.ContextualDeserializer(new EmptyPayload()));
        return Marshallers.Create(marshaller.ContextualSerializer, context => (T)parser.ParseFrom(context.PayloadAsReadOnlySequence()));
    }

    /// <summary>Returns a parser for the type of the given message that discards unknown fields.</summary>
    public static MessageParser ParserOf(IMessage example)
    {
        ArgumentNullException.ThrowIfNull(example);
        return example.Descriptor.Parser.WithDiscardUnknownFields(true);
    }

    /// <summary>An empty payload, used to obtain an instance of a message type.</summary>
    private sealed class EmptyPayload : DeserializationContext
    {
        public override int PayloadLength => 0;

        public override byte[] PayloadAsNewBuffer() => [];

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => ReadOnlySequence<byte>.Empty;
    }
}
