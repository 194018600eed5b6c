using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Google.Rpc;
using Grpc.Core;
using CallStatus = Grpc.Core.Status;
using WireStatus = Google.Rpc.Status;

namespace Membership.Grpc.Errors;

/// <summary>
/// A structured gRPC error, with a message for people and a reason and metadata for programs. It is sent as <c>google.rpc.Status</c> with
/// one <c>ErrorInfo</c>.
/// </summary>
/// <param name="Code">The gRPC status code of the call.</param>
/// <param name="Message">A description of what failed, what it affects and what to do.</param>
/// <param name="Reason">A stable error identifier in UPPER_SNAKE_CASE. Scripts depend on it.</param>
/// <param name="Metadata">Details of the failure, with keys in lower_snake_case.</param>
public sealed record RichError(StatusCode Code, string Message, string Reason, IReadOnlyDictionary<string, string> Metadata)
{
    /// <summary>The <c>ErrorInfo</c> domain of all error reasons in this project.</summary>
    public const string Domain = "membership.v1";

    /// <summary>The name of the gRPC trailer that carries the error details.</summary>
    public const string TrailerKey = "grpc-status-details-bin";

    /// <summary>Creates an error from a list of metadata pairs.</summary>
    public static RichError Of(StatusCode code, string reason, string message, params (string Name, string Value)[] metadata)
    {
        ArgumentNullException.ThrowIfNull(metadata);
        return new RichError(
            code, message, reason, metadata.ToDictionary(entry => entry.Name, entry => entry.Value, StringComparer.Ordinal));
    }

    /// <summary>The gRPC status with which the call ends.</summary>
    public CallStatus Status => new(Code, Message);

    /// <summary>Creates the exception that a service throws to return this error.</summary>
    public RpcException ToException() => new(Status, new Metadata { { TrailerKey, ToBytes() } });

    /// <summary>
    /// Adds the error details to the response trailers. Use this when ending a call with <see cref="Status"/> instead of an exception.
    /// </summary>
    public void AddTo(Metadata trailers)
    {
        ArgumentNullException.ThrowIfNull(trailers);
        trailers.Add(TrailerKey, ToBytes());
    }

    /// <summary>
    /// Extracts the structured error from a failed call. Returns null if the server sent no details or no valid <c>ErrorInfo</c>.
    /// </summary>
    public static RichError? From(RpcException failure)
    {
        ArgumentNullException.ThrowIfNull(failure);
        if (failure.Trailers.GetValueBytes(TrailerKey) is not { } bytes) return null;
        try
        {
            foreach (var detail in WireStatus.Parser.ParseFrom(bytes).Details)
            {
                if (!detail.Is(ErrorInfo.Descriptor)) continue;
                if (detail.TryUnpack<ErrorInfo>(out var errorInfo))
                    return new RichError(failure.StatusCode, failure.Status.Detail, errorInfo.Reason, errorInfo.Metadata);
            }
        }
        catch (Exception malformed) when (malformed is InvalidProtocolBufferException or InvalidDataException)
        {
            // The details are optional. If they are malformed, the call's status is still valid.
        }
        return null;
    }

    private byte[] ToBytes()
    {
        var info = new ErrorInfo { Reason = Reason, Domain = Domain };
        foreach (var (name, value) in Metadata) info.Metadata.Add(name, value);
        return new WireStatus { Code = (int)Code, Message = Message, Details = { Any.Pack(info) } }.ToByteArray();
    }
}
