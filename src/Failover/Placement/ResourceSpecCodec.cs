using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Serializes a <see cref="ResourceSpec"/>, for the table and for the digest by which nodes compare their files.</summary>
public static class ResourceSpecCodec
{
    private const ulong FnvOffset = 14695981039346656037;
    private const ulong FnvPrime = 1099511628211;
    private const byte ExclusiveFlag = 1;
    private const byte BothPartitionsFlag = 2;
    private const byte ProbesFlag = 4;
    private const byte Version4Flag = 8;
    private const byte ClaimsFlag = 16;
    private const byte ServiceKeyFlag = 32;
    private const byte ProtectedFlag = 64;
    private const byte PinnedRestartsFlag = 128;

    /// <summary>Returns a digest that is equal for equal resources in the same order. It is never 0.</summary>
    public static ulong Digest(IReadOnlyList<ResourceSpec> specs)
    {
        var writer = new StateWriter();
        foreach (var spec in specs) Write(writer, spec);
        // Only non-default values are appended, so that the digest of a file without them matches the one in a saved table.
        foreach (var spec in specs.Where(static spec => spec.FencesOnStopFailure != spec.Exclusive)) writer.WriteString(spec.Name);
        foreach (var spec in specs.Where(static spec => spec.MustNotFreeze)) writer.WriteString($"{spec.Name} is not frozen");
        foreach (var spec in specs.Where(static spec => spec.Parameters is not null)) writer.WriteString($"{spec.Name} {spec.Parameters}");
        foreach (var spec in specs.Where(static spec => spec.Grace is not null)) writer.WriteString($"{spec.Name} grace {spec.Grace}");
        var digest = FnvOffset;
        foreach (var value in writer.ToArray()) digest = (digest ^ value) * FnvPrime;
        return digest == 0 ? 1 : digest;
    }

    /// <summary>Omits the settings that each node reads from its own file.</summary>
    internal static void Write(StateWriter writer, ResourceSpec spec)
    {
        writer.WriteString(spec.Name);
        writer.WriteString(spec.Type);
        writer.WriteString(spec.Settings);
        writer.WriteNodeIds(spec.Prefer);
        writer.WriteNodeIds(spec.Only);
        writer.WriteString(spec.With ?? "");
        // An empty name at the end of each list encodes a flag.
        writer.WriteStrings(spec.IsIndependent ? [.. spec.After, ""] : spec.After);
        writer.WriteStrings(spec.FailsAlone ? [.. spec.ApartFrom, ""] : spec.ApartFrom);
        writer.WriteByte((byte)spec.Failback);
        writer.WriteUInt64((ulong)spec.FailbackAfter.Ticks);
        writer.WriteUInt32((uint)spec.Restarts);
        writer.WriteUInt64((ulong)spec.StopTimeout.Ticks);
        var mode = spec.Exclusive ? ExclusiveFlag : spec.ServesBothPartitions ? BothPartitionsFlag : 0;
        // The claims follow from the settings, unless those are being replaced.
        var claims = writer.MapText is null ? spec.RecordedClaims ?? [] : spec.ListClaims();
        var serviceKey = writer.MapText is null ? spec.RecordedServiceKey : spec.GetServiceKey();
        var flags = (spec.Probes.Count > 0 ? ProbesFlag : 0) | (spec.HasVersion4Settings ? Version4Flag : 0)
            | (spec.IsProtectedByDefault ? ProtectedFlag : 0) | (spec.PinsDefaultRestarts ? PinnedRestartsFlag : 0);
        writer.WriteByte((byte)(mode | flags | (claims.Count > 0 ? ClaimsFlag : 0) | (serviceKey is null ? 0 : ServiceKeyFlag)));
        if (serviceKey is not null) writer.WriteString(serviceKey);
        if (claims.Count > 0) ClaimCodec.Write(writer, claims);
        if (spec.Probes.Count > 0) writer.WriteStrings(spec.Probes);
        if (!spec.HasVersion4Settings) return;
        writer.WriteString(spec.OnlyAttributes ?? "");
        writer.WriteString(spec.CopyOf ?? "");
        writer.WriteString(spec.Router ?? "");

        // An empty name precedes the resource whose secondary this one follows.
        writer.WriteStrings(spec.WithSecondary is { } name ? [.. spec.WithCopy.Where(each => each != name), "", name] : spec.WithCopy);
        CapacityNeed.WriteAll(writer, spec.Needs);
        writer.WriteByte((byte)(spec.Replication?.MinInSync ?? 0));
        if (spec.Replication is { } replication) writer.WriteNodeIds(replication.Async);
    }

    internal static ResourceSpec Read(ref StateReader reader) => new ResourceSpec(
        reader.ReadString(), reader.ReadString(), reader.ReadString())
    {
        Prefer = reader.ReadNodeIds(),
        Only = reader.ReadNodeIds(),
        With = ReadOptionalString(ref reader),
        After = reader.ReadStrings(),
        ApartFrom = reader.ReadStrings(),
        Failback = (Failback)reader.ReadByte(),
        FailbackAfter = new TimeSpan((long)reader.ReadUInt64()),
        Restarts = (int)reader.ReadUInt32(),
        StopTimeout = new TimeSpan((long)reader.ReadUInt64()),
    }.WithFlags(ref reader);

    /// <summary>Reads the flags and what they announce. A resource cannot be both exclusive and served in both partitions.</summary>
    private static ResourceSpec WithFlags(this ResourceSpec spec, ref StateReader reader)
    {
        var flags = reader.ReadByte();
        var mode = flags & ~(ProbesFlag | Version4Flag | ClaimsFlag | ServiceKeyFlag | ProtectedFlag | PinnedRestartsFlag);
        if (mode > BothPartitionsFlag) reader.MarkFailed();
        if (spec.After is [.., ""]) spec = spec with { After = [.. spec.After.SkipLast(1)], IsIndependent = true };
        if (spec.ApartFrom is [.., ""]) spec = spec with { ApartFrom = [.. spec.ApartFrom.SkipLast(1)], FailsAlone = true };
        if ((flags & ServiceKeyFlag) != 0) spec = spec with { RecordedServiceKey = reader.ReadString() };
        if ((flags & ClaimsFlag) != 0) spec = spec with { RecordedClaims = ClaimCodec.Read(ref reader) };
        spec = spec with
        {
            Exclusive = mode == ExclusiveFlag,
            IsProtectedByDefault = (flags & ProtectedFlag) != 0,
            PinsDefaultRestarts = (flags & PinnedRestartsFlag) != 0,
            ServesBothPartitions = mode == BothPartitionsFlag,
            Probes = (flags & ProbesFlag) == 0 ? [] : reader.ReadStrings(),
        };
        if ((flags & Version4Flag) == 0) return spec;
        spec = spec with
        {
            OnlyAttributes = ReadOptionalString(ref reader),
            CopyOf = ReadOptionalString(ref reader),
            Router = ReadOptionalString(ref reader),
            WithCopy = reader.ReadStrings(),
            Needs = CapacityNeed.ReadAll(ref reader),
            Replication = reader.ReadByte() is > 0 and var minInSync
                ? new ReplicationSpec { MinInSync = minInSync, Async = reader.ReadNodeIds() }
                : null,
        };
        if (spec is { CopyOf: not null } and ({ Only.Count: not 1 } or { With: not null })) reader.MarkFailed();
        return spec.WithCopy is [.., "", var followed]
            ? spec with { WithCopy = [.. spec.WithCopy.SkipLast(2), followed], WithSecondary = followed }
            : spec;
    }

    private static string? ReadOptionalString(ref StateReader reader) => reader.ReadString() is { Length: > 0 } text ? text : null;
}
