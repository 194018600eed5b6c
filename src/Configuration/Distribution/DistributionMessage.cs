using System.Diagnostics;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Distribution;

/// <summary>The reason for which a bundle is sent.</summary>
public enum TransferPurpose : byte
{
    /// <summary>Every member checks and stores the bundle, and answers.</summary>
    Stage = 1,

    /// <summary>Like <see cref="Stage"/>, but a file that was edited by hand is no reason to refuse.</summary>
    StageAndOverwrite = 2,

    /// <summary>A member lacks the bundle of the desired version.</summary>
    Supply = 3,

    /// <summary>A dry run of <see cref="Stage"/>: no member stores the bundle, and it is never committed.</summary>
    Check = 4,

    /// <summary>A dry run of <see cref="StageAndOverwrite"/>.</summary>
    CheckAndOverwrite = 5,
}

/// <summary>What a member has found out about a proposed bundle that it does not refuse.</summary>
/// <param name="NotReady">The new and changed resources that could not start on the member.</param>
/// <param name="HasOtherFiles">A file in the member's configuration directory is missing or differs from the bundle.</param>
public sealed record BundleFindings(IReadOnlyList<NotReadyResource> NotReady, bool HasOtherFiles)
{
    /// <summary>The new health checks that did not pass.</summary>
    public IReadOnlyList<FailedTrial> FailedChecks { get; init; } = [];
}

/// <summary>A message about one bundle or one change of keys. It is valid only on the ring on which it was sent.</summary>
/// <remarks>
/// The messages use the quorum service. Every member drops unknown messages of that service, but an outdated one might pass those of an
/// unknown service, with their secrets, to clients. See docs/internals/protocol/wire.md, "Managed configuration".
/// </remarks>
public abstract record DistributionMessage
{
    private DistributionMessage(string digest) => Digest = digest;

    private enum MessageKind : byte
    {
        Chunk = 1,
        Answer = 2,
        Progress = 3,
        KeyStep = 4,
        KeyAnswer = 5,
        Findings = 6,
    }

    /// <summary>The digest of the bundle, the id of the key rotation, or the fingerprint of the offered key.</summary>
    public string Digest { get; }

    /// <summary>Returns null if the message is malformed.</summary>
    public static DistributionMessage? TryParse(ReadOnlySpan<byte> bytes, out RingId ring)
    {
        var reader = new StateReader(bytes);
        var marker = reader.ReadByte();
        ring = reader.ReadRingId();
        var digest = reader.ReadString();
        DistributionMessage? message = (MessageKind)reader.ReadByte() switch
        {
            MessageKind.Chunk when (TransferPurpose)reader.ReadByte() is var purpose && Enum.IsDefined(purpose) =>
                new Chunk(digest, purpose, reader.ReadUInt32(), reader.ReadBoolean(), reader.ReadBlob().ToArray()),
            MessageKind.Answer => new Answer(digest, reader.ReadString()),
            MessageKind.Findings => new Findings(digest, ReadFindings(ref reader)),
            MessageKind.Progress => new Progress(digest, reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString()),
            MessageKind.KeyStep when (KeyPhase)reader.ReadByte() is var phase && Enum.IsDefined(phase) =>
                new KeyStep(digest, phase, reader.ReadByte(), reader.ReadBlob().ToArray(), ReadEnvelopes(ref reader)),
            MessageKind.KeyAnswer when (KeyPhase)reader.ReadByte() is var phase && Enum.IsDefined(phase) => new KeyAnswer(
                digest, phase, reader.ReadString(),
                new KeyInventory(reader.ReadBlob().ToArray(), reader.ReadBlob().ToArray(), reader.ReadBlob().ToArray())),
            _ => null,
        };
        return marker == QuorumServiceRanges.Distribution && reader.IsComplete && DesiredVersion.IsDigest(digest) ? message : null;
    }

    public byte[] ToBytes(RingId ring)
    {
        var writer = new StateWriter();
        writer.WriteByte(QuorumServiceRanges.Distribution);
        writer.WriteRingId(ring);
        writer.WriteString(Digest);
        switch (this)
        {
            case Chunk chunk:
                writer.WriteByte((byte)MessageKind.Chunk);
                writer.WriteByte((byte)chunk.Purpose);
                writer.WriteUInt32(chunk.Offset);
                writer.WriteBoolean(chunk.IsLast);
                writer.WriteBlob(chunk.Content.Span);
                break;
            case Answer answer:
                writer.WriteByte((byte)MessageKind.Answer);
                writer.WriteString(answer.Refusal);
                break;
            case Progress progress:
                writer.WriteByte((byte)MessageKind.Progress);
                writer.WriteBoolean(progress.HasBundle);
                writer.WriteBoolean(progress.IsInstalled);
                writer.WriteString(progress.Error);
                break;
            case Findings findings: Write(writer, findings.Content); break;
            case KeyStep step: Write(writer, step); break;
            case KeyAnswer answer: Write(writer, answer); break;
            default: throw new UnreachableException($"unknown message {GetType().Name}");
        }

        return writer.ToArray();
    }

    private static void Write(StateWriter writer, BundleFindings findings)
    {
        writer.WriteByte((byte)MessageKind.Findings);
        writer.WriteUInt16((ushort)findings.NotReady.Count);
        foreach (var (name, cause) in findings.NotReady)
        {
            writer.WriteString(name);
            writer.WriteByte((byte)cause);
        }

        writer.WriteBoolean(findings.HasOtherFiles);
        foreach (var (name, reason) in findings.FailedChecks)
        {
            writer.WriteString(name);
            writer.WriteString(reason);
        }
    }

    private static void Write(StateWriter writer, KeyStep step)
    {
        writer.WriteByte((byte)MessageKind.KeyStep);
        writer.WriteByte((byte)step.Phase);
        writer.WriteByte(step.KeyId);
        writer.WriteBlob(step.KeptIds);
        writer.WriteUInt16((ushort)step.Envelopes.Count);
        foreach (var (node, content) in step.Envelopes)
        {
            writer.WriteUInt16(node.Value);
            writer.WriteBlob(content);
        }
    }

    private static void Write(StateWriter writer, KeyAnswer answer)
    {
        writer.WriteByte((byte)MessageKind.KeyAnswer);
        writer.WriteByte((byte)answer.Phase);
        writer.WriteString(answer.Refusal);
        writer.WriteBlob(answer.Inventory.Ids);
        writer.WriteBlob(answer.Inventory.ActiveIds);
        writer.WriteBlob(answer.Inventory.PublicKey);
    }

    /// <summary>The failed checks have no count, and extend to the end of the message.</summary>
    private static BundleFindings ReadFindings(ref StateReader reader)
    {
        var findings = new BundleFindings(ReadNotReady(ref reader), reader.ReadBoolean());
        List<FailedTrial> failed = [];
        while (reader is { IsComplete: false, HasFailed: false }) failed.Add(new FailedTrial(reader.ReadString(), reader.ReadString()));
        return findings with { FailedChecks = failed };
    }

    /// <summary>A cause that only a later release knows is left out, so the resource counts as ready.</summary>
    private static List<NotReadyResource> ReadNotReady(ref StateReader reader)
    {
        List<NotReadyResource> resources = [];
        for (var left = reader.ReadCount(sizeof(uint) + sizeof(byte)); left > 0; left--)
        {
            var (name, cause) = (reader.ReadString(), (NotReadyCause)reader.ReadByte());
            if (Enum.IsDefined(cause)) resources.Add(new NotReadyResource(name, cause));
        }

        return resources;
    }

    private static List<KeyEnvelope> ReadEnvelopes(ref StateReader reader)
    {
        List<KeyEnvelope> envelopes = [];
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(uint)); left > 0; left--)
            envelopes.Add(new KeyEnvelope(new NodeId(reader.ReadUInt16()), reader.ReadBlob().ToArray()));
        return envelopes;
    }

    /// <summary>A part of a bundle.</summary>
    public sealed record Chunk(string Digest, TransferPurpose Purpose, uint Offset, bool IsLast, ReadOnlyMemory<byte> Content)
        : DistributionMessage(Digest);

    /// <summary>The sender's answer to a proposed bundle. The refusal is empty if the sender has checked and stored the bundle.</summary>
    public sealed record Answer(string Digest, string Refusal) : DistributionMessage(Digest);

    /// <summary>Precedes the sender's <see cref="Answer"/>.</summary>
    public sealed record Findings(string Digest, BundleFindings Content) : DistributionMessage(Digest);

    /// <summary>The sender's progress with the desired version. The error is empty unless its last installation failed.</summary>
    public sealed record Progress(string Digest, bool HasBundle, bool IsInstalled, string Error) : DistributionMessage(Digest);

    /// <summary>One phase of a key rotation, which every member carries out and answers.</summary>
    /// <param name="Digest">See <see cref="DistributionMessage.Digest"/>.</param>
    /// <param name="Phase">What to do.</param>
    /// <param name="KeyId">The new key; 0 in a survey.</param>
    /// <param name="KeptIds">For <see cref="KeyPhase.Add"/>: the keys that some node may still encrypt with.</param>
    /// <param name="Envelopes">For <see cref="KeyPhase.Add"/>: the new key, for each configured node.</param>
    public sealed record KeyStep(string Digest, KeyPhase Phase, byte KeyId, byte[] KeptIds, IReadOnlyList<KeyEnvelope> Envelopes)
        : DistributionMessage(Digest);

    /// <summary>The sender's answer to a step. The refusal is empty if the step is on its disk and in effect.</summary>
    public sealed record KeyAnswer(string Digest, KeyPhase Phase, string Refusal, KeyInventory Inventory) : DistributionMessage(Digest);
}
