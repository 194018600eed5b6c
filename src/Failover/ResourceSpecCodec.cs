using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The bytes of a resource's description: in reports, and for the digest that tells whether two files say the same.</summary>
public static class ResourceSpecCodec
{
    private const ulong FnvOffset = 14695981039346656037;
    private const ulong FnvPrime = 1099511628211;
    private const byte ExclusiveWord = 1;
    private const byte BothSidesWord = 2;
    private const byte ProbesFollow = 4;

    /// <summary>The same for the same descriptions in the same order; never 0.</summary>
    public static ulong Digest(IReadOnlyList<ResourceSpec> specs)
    {
        var writer = new StateWriter();
        foreach (var spec in specs) Write(writer, spec);
        // Only what is not as usual, and behind all else: so files without it have the digest that older versions give them.
        foreach (var spec in specs.Where(static spec => spec.FencesOnStopFailure != spec.Exclusive)) writer.WriteString(spec.Name);
        var digest = FnvOffset;
        foreach (var value in writer.ToArray()) digest = (digest ^ value) * FnvPrime;
        return digest == 0 ? 1 : digest;
    }

    /// <summary>Without <see cref="ResourceSpec.FencesOnStopFailure"/>, which each node reads in its own file: older versions would not understand the table.</summary>
    internal static void Write(StateWriter writer, ResourceSpec spec)
    {
        writer.WriteString(spec.Name);
        writer.WriteString(spec.Type);
        writer.WriteString(spec.Settings);
        writer.WriteNodeIds(spec.Prefer);
        writer.WriteNodeIds(spec.Only);
        writer.WriteString(spec.With ?? "");
        writer.WriteStrings(spec.After);
        writer.WriteStrings(spec.ApartFrom);
        writer.WriteByte((byte)spec.Failback);
        writer.WriteUInt64((ulong)spec.FailbackAfter.Ticks);
        writer.WriteUInt32((uint)spec.Restarts);
        writer.WriteUInt64((ulong)spec.StopTimeout.Ticks);
        writer.WriteByte((byte)((spec.Exclusive ? ExclusiveWord : spec.ServesBothPartitions ? BothSidesWord : 0) | (spec.Probes.Count > 0 ? ProbesFollow : 0)));
        if (spec.Probes.Count > 0) writer.WriteStrings(spec.Probes);
    }

    internal static ResourceSpec Read(ref StateReader reader) => new ResourceSpec(reader.ReadString(), reader.ReadString(), reader.ReadString())
    {
        Prefer = reader.ReadNodeIds(),
        Only = reader.ReadNodeIds(),
        With = reader.ReadString() is { Length: > 0 } with ? with : null,
        After = reader.ReadStrings(),
        ApartFrom = reader.ReadStrings(),
        Failback = (Failback)reader.ReadByte(),
        FailbackAfter = new TimeSpan((long)reader.ReadUInt64()),
        Restarts = (int)reader.ReadUInt32(),
        StopTimeout = new TimeSpan((long)reader.ReadUInt64()),
    }.WithWord(ref reader);

    /// <summary>How often it may run at one time: the one or the other, so that one byte says it.</summary>
    private static ResourceSpec WithWord(this ResourceSpec spec, ref StateReader reader)
    {
        var word = reader.ReadByte();
        var times = word & ~ProbesFollow;
        if (times > BothSidesWord) reader.MarkFailed();
        return spec with { Exclusive = times == ExclusiveWord, ServesBothPartitions = times == BothSidesWord, Probes = times == word ? [] : reader.ReadStrings() };
    }
}
