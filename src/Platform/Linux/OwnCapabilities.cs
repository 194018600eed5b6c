using System.Globalization;

namespace Membership.Linux;

/// <summary>The effective capabilities of this process. No program changes them, so they are read once.</summary>
public static class OwnCapabilities
{
    private const string EffectiveField = "CapEff:";
    private const int TraceBit = 19;

    private static readonly Lazy<ulong> Effective = new(Read, LazyThreadSafetyMode.PublicationOnly);

    /// <summary>Whether it has CAP_SYS_PTRACE, which opens all of /proc/PID of a process that is not dumpable.</summary>
    public static bool MayTrace => Has(TraceBit);

    /// <param name="bit">The capability's number in capabilities(7).</param>
    public static bool Has(int bit) => (Effective.Value >> bit & 1) != 0;

    private static ulong Read()
    {
        var line = File.ReadLines("/proc/self/status").First(static line => line.StartsWith(EffectiveField, StringComparison.Ordinal));
        return ulong.Parse(line.AsSpan(EffectiveField.Length).Trim(), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
    }
}
