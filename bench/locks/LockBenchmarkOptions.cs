using System.Globalization;

namespace Membership.Bench.Locks;

/// <summary>The command-line options of the lock benchmark.</summary>
/// <param name="Seconds">The duration of each measurement, or null for the mode's default.</param>
/// <param name="Rounds">The number of repetitions, or null for the mode's default.</param>
internal sealed record LockBenchmarkOptions(LockBenchmarkMode Mode, int? Seconds = null, int? Rounds = null)
{
    public const string Usage =
        "usage: locks [--handover | --held N | --contention | --providers | --before DIR] [--seconds N] [--rounds N]";

    /// <summary>The number of locks to hold in mode <see cref="LockBenchmarkMode.Held"/>.</summary>
    public int HeldLockCount { get; private init; }

    /// <summary>The clone that holds the older build, in mode <see cref="LockBenchmarkMode.CompareBuilds"/>.</summary>
    public string BaselineClone { get; private init; } = "";

    /// <summary>Parses the command line. Returns null if it is invalid.</summary>
    public static LockBenchmarkOptions? Parse(ReadOnlySpan<string> arguments)
    {
        var options = new LockBenchmarkOptions(LockBenchmarkMode.CompareSystems);
        for (var i = 0; i < arguments.Length; i++)
        {
            var value = i + 1 < arguments.Length ? arguments[i + 1] : "";
            _ = int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
            var isModeUnset = options.Mode == LockBenchmarkMode.CompareSystems;
            switch (arguments[i])
            {
                case "--handover" when isModeUnset: options = options with { Mode = LockBenchmarkMode.Handover }; continue;
                case "--contention" when isModeUnset: options = options with { Mode = LockBenchmarkMode.Contention }; continue;
                case "--providers" when isModeUnset: options = options with { Mode = LockBenchmarkMode.Providers }; continue;
                case "--held" when isModeUnset && number > 0:
                    options = options with { Mode = LockBenchmarkMode.Held, HeldLockCount = number };
                    break;
                case "--before" when isModeUnset && value.Length > 0:
                    options = options with { Mode = LockBenchmarkMode.CompareBuilds, BaselineClone = value };
                    break;
                case "--seconds" when number > 0: options = options with { Seconds = number }; break;
                case "--rounds" when number > 0: options = options with { Rounds = number }; break;
                default: return null;
            }

            i++;
        }

        return options;
    }
}

/// <summary>The measurements that the lock benchmark offers.</summary>
internal enum LockBenchmarkMode
{
    CompareSystems,
    Handover,
    Held,
    Contention,
    Providers,
    CompareBuilds,
}
