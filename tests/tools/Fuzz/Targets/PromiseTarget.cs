using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Node;

namespace Membership.Fuzz.Targets;

/// <summary>Fuzzes requests for promises and their answers.</summary>
internal sealed class PromiseTarget : FuzzTarget
{
    public override string Name => "node/promise";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "another packet"];

    public override IEnumerable<SeedInput> CreateSeedInputs() => [CreateSeed("request", true), CreateSeed("promise", false)];

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (!PromisePacket.TryRead(input, out var packet)) return 1;
        Span<byte> written = stackalloc byte[PromisePacket.Bytes];
        packet.Write(written);
        return written.SequenceEqual(input) ? 0 : throw new PropertyViolationException("the packet was accepted but does not round-trip");
    }

    private static SeedInput CreateSeed(string name, bool isRequest)
    {
        var bytes = new byte[PromisePacket.Bytes];
        new PromisePacket(isRequest, 0x1234_5678_9abc_def0, new Instant(5_000_000_000), isRequest ? 0UL : 7UL).Write(bytes);
        return new SeedInput(name, bytes);
    }
}
