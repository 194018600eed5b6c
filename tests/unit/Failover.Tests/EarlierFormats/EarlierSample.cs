using System.Globalization;

namespace Membership.Failover.Tests.EarlierFormats;

/// <summary>A line of Records.txt. Commit f49aff1 wrote that file, and no later code can write it again.</summary>
/// <param name="Name">The history that led to the sample.</param>
/// <param name="Version">Its protocol version, from 0 to 3.</param>
/// <param name="Bytes">The durable record in that version.</param>
/// <param name="Converted">What f49aff1 converts it to: the exchanged table of version 4.</param>
internal sealed record EarlierSample(string Name, uint Version, byte[] Bytes, byte[] Converted)
{
    public static EarlierSample[] Load(string file) =>
    [
        .. ReadFields(file).Select(static fields => new EarlierSample(
            fields[0], uint.Parse(fields[1], CultureInfo.InvariantCulture), Convert.FromBase64String(fields[2]),
            Convert.FromBase64String(fields[3]))),
    ];

    public static IEnumerable<string[]> ReadFields(string file) =>
        File.ReadLines(Path.Combine(AppContext.BaseDirectory, "EarlierFormats", file)).Select(static line => line.Split(' '));
}
