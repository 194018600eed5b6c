using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation.Plans;

/// <summary>The settings of a run, or the arguments of one step. Each has its own random stream, seeded from its name.</summary>
/// <remarks>
/// A choice that differs from its <c>plain</c> value is recorded. A replay takes the recorded value, or else the plain one, so any
/// subset of a plan's lines is a valid plan.
/// </remarks>
/// <param name="scope">Distinguishes these names from those of other steps.</param>
/// <param name="given">The values that are fixed.</param>
/// <param name="isReplay">If true, a missing value takes its default (<c>plain</c>), and is random only if it has none.</param>
internal class Choices(ulong seed, string scope, IReadOnlyDictionary<string, string> given, bool isReplay)
{
    private readonly HashSet<string> _streams = [];

    /// <summary>The choices that have been made, without those that have their plain value.</summary>
    public OrderedDictionary<string, string> Made { get; } = [];

    public string Text(string name, string? plain, Func<SeededRandom, string> draw)
    {
        if (Made.TryGetValue(name, out var made)) return made;
        var value = given.GetValueOrDefault(name) ?? (isReplay ? plain : null) ?? draw(SeededRandom.Named(seed, $"{scope} {name}"));
        return value == plain ? value : Made[name] = value;
    }

    public bool Flag(string name, double share) => Text(name, "no", random => random.Chance(share) ? "yes" : "no") == "yes";

    public double Number(string name, double? plain, Func<SeededRandom, double> draw) => double.Parse(
        Text(name, plain?.ToString("G4", CultureInfo.InvariantCulture), random =>
            draw(random).ToString("G4", CultureInfo.InvariantCulture)),
        CultureInfo.InvariantCulture);

    /// <summary>Returns a number on a logarithmic scale in the given share of the draws, and otherwise the plain value.</summary>
    public double Number(string name, double low, double high, double? plain = null, double share = 1) =>
        Number(name, plain, random => plain is null || random.Chance(share) ? random.NextLogUniform(low, high) : plain.Value);

    /// <summary>Like <see cref="Number(string, double, double, double?, double)"/>, but takes seconds and returns nanoseconds.</summary>
    public long Time(string name, double low, double high, double? plain = null, double share = 1) =>
        (long)(Number(name, low, high, plain, share) * 1e9);

    /// <summary>Returns a whole number between the bounds, inclusive.</summary>
    public int Count(string name, int low, int high, int? plain = null) => (int)Number(name, plain, random => random.Between(low, high));

    /// <summary>Returns one of the options. The first is the plain value of a setting, and replaces a value that is no option.</summary>
    public T Pick<T>(string name, IReadOnlyList<T> options, Func<T, string>? format = null)
    {
        var texts = options.Select(format ?? (static each => FormattableString.Invariant($"{each}"))).ToList();
        var index = texts.IndexOf(Text(name, scope.Length == 0 ? texts[0] : null, random => texts[random.Next(texts.Count)]));
        if (index < 0) Made[name] = texts[0];
        return options[Math.Max(index, 0)];
    }

    /// <summary>Returns a stream for draws that are too many to record.</summary>
    /// <exception cref="InvalidOperationException">The name already has a stream.</exception>
    public SeededRandom Stream(string name) => _streams.Add(name)
        ? SeededRandom.Named(seed, $"{scope} stream {name}")
        : throw new InvalidOperationException($"two draws share the stream \"{name}\"");
}
