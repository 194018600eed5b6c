using Membership.Distribution;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>Fuzzes the messages that distribute configuration bundles.</summary>
internal sealed class DistributionMessageTarget : FuzzTarget
{
    public override string Name => "node/distribution";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    // The round-trip check decodes and encodes the message twice, and an invalid byte of a text grows to three.
    public override long GetAllocationLimit(int length) => (40L * length) + 4096;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var (ring, bundle) = (new RingId(new NodeId(1), 4, 11), new Bundle([1, 2, 3]));
        yield return new SeedInput(
            "chunk", new DistributionMessage.Chunk(bundle.Digest, TransferPurpose.Stage, 0, true, bundle.Content).ToBytes(ring));
        yield return new SeedInput("answer", new DistributionMessage.Answer(bundle.Digest, "a program is missing").ToBytes(ring));
        var findings = new BundleFindings([new("web", KeeperContract.NotReadyCause.UnitMissing)], HasOtherFiles: true);
        yield return new SeedInput("findings", new DistributionMessage.Findings(bundle.Digest, findings).ToBytes(ring));
        yield return new SeedInput("progress", new DistributionMessage.Progress(bundle.Digest, true, false, "disk full").ToBytes(ring));
        yield return new SeedInput("path-as-digest", new DistributionMessage.Answer("../bundle", "").ToBytes(ring));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (DistributionMessage.TryParse(input, out var ring) is not { } message) return 1;
        var bytes = message.ToBytes(ring);
        return DistributionMessage.TryParse(bytes, out ring) is { } again && again.ToBytes(ring).AsSpan().SequenceEqual(bytes)
            ? 0
            : throw new PropertyViolationException("a distribution message was accepted but does not round-trip");
    }
}
