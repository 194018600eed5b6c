using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Google.Rpc;
using Grpc.Core;
using Membership.Fuzz.Engine;
using Membership.Grpc.Errors;
using CallStatus = global::Grpc.Core.Status;

namespace Membership.Fuzz.Targets;

/// <summary>Fuzzes the error details of a failed gRPC call, as any server could send them.</summary>
internal sealed class GrpcErrorDetailsTarget : FuzzTarget
{
    public override string Name => "grpc/rich-error";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["details", "none that are known"];

    public override long GetAllocationLimit(int length) => (200L * length) + (16 * 1024);

    public override int MinExecutionsPerSecond => 10_000;

    public override int CampaignWeight => 4;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var info = new ErrorInfo { Reason = "NODE_LEAVING", Domain = RichError.Domain };
        info.Metadata.Add("node", "n1");
        yield return new SeedInput(
            "ours", new Google.Rpc.Status { Code = 14, Message = "leaving", Details = { Any.Pack(info) } }.ToByteArray());
        yield return new SeedInput("without-details", new Google.Rpc.Status { Code = 5, Message = "gone" }.ToByteArray());
        yield return new SeedInput("garbled", [0xff, 0xff]);
        yield return new SeedInput("text-of-2-gib", [0x1a, 0x12, 0x0a, 0xfe, 0xff, 0xff, 0xff, 7, 0, 0, 0, 0]);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var trailers = new Metadata { { RichError.TrailerKey, input.ToArray() } };
        return RichError.From(new RpcException(new CallStatus(StatusCode.Unavailable, "gone"), trailers)) is null ? 1 : 0;
    }
}
