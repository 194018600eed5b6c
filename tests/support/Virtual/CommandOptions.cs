using System.Globalization;

namespace Membership.Virtual;

/// <summary>Thrown when the command line is invalid.</summary>
public sealed class UsageException(string message) : Exception(message);

/// <summary>The parsed command-line options of a test tool, in the forms <c>--name value</c> and <c>--name</c>.</summary>
public sealed class CommandOptions
{
    /// <summary>The exit code for an invalid command line (<c>EX_USAGE</c>).</summary>
    public const int UsageExit = 64;

    private readonly Dictionary<string, string> _values = [];

    private CommandOptions()
    {
    }

    /// <summary>Parses the arguments and runs the tool. If the arguments are invalid, prints the error and the usage text.</summary>
    /// <param name="words">The command-line arguments, without the program name.</param>
    /// <param name="withValue">The names of the options that take a value.</param>
    /// <param name="alone">The names of the options that take no value.</param>
    /// <param name="help">The usage text.</param>
    /// <param name="run">The tool's main function, which returns the exit code.</param>
    public static int Run(string[] words, string[] withValue, string[] alone, string help, Func<CommandOptions, int> run)
    {
        try
        {
            return run(Parse(words, withValue, alone));
        }
        catch (UsageException mistake)
        {
            Console.Error.WriteLine($"{mistake.Message}\n\n{help}");
            return UsageExit;
        }
    }

    public bool Has(string name) => _values.ContainsKey(name);

    /// <summary>Returns the option's value as typed, or null if the option is absent.</summary>
    public string? Text(string name) => _values.GetValueOrDefault(name);

    /// <summary>Returns the option's value as a whole number, or the given default if the option is absent.</summary>
    public ulong Number(string name, ulong otherwise, ulong min = 0, ulong max = ulong.MaxValue) => Text(name) is { } text ? Number(name, text, min, max) : otherwise;

    /// <summary>Returns the option's value as a non-negative <see cref="int"/>, or the given default if the option is absent.</summary>
    public int Count(string name, int otherwise, int min = 0, int max = int.MaxValue) => (int)Number(name, (ulong)otherwise, (ulong)min, (ulong)max);

    /// <summary>Returns the option's value as a comma-separated list of whole numbers, or null if the option is absent.</summary>
    public IReadOnlyList<ulong>? Numbers(string name, ulong max = ulong.MaxValue) =>
        Text(name) is { } text ? [.. text.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(part => Number(name, part, 0, max))] : null;

    /// <summary>Returns the option's value as a duration in the given unit (fractions are allowed), or null if the option is absent.</summary>
    public TimeSpan? Time(string name, TimeSpan unit)
    {
        if (Text(name) is not { } text) return null;
        return double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number) && number <= TimeSpan.MaxValue / unit / 2
            ? unit * number
            : throw new UsageException($"--{name} {text}: expected a non-negative number, such as 1.5");
    }

    private static CommandOptions Parse(string[] words, string[] withValue, string[] alone)
    {
        var options = new CommandOptions();
        for (var i = 0; i < words.Length; i++)
        {
            var name = words[i].StartsWith("--", StringComparison.Ordinal) ? words[i][2..] : "";
            if (alone.Contains(name)) options._values[name] = "";
            else if (!withValue.Contains(name)) throw new UsageException($"{words[i]}: unknown option");
            else if (i + 1 == words.Length) throw new UsageException($"{words[i]} needs a value");
            else options._values[name] = words[++i];
        }

        return options;
    }

    private static ulong Number(string name, string text, ulong min, ulong max) =>
        ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
            ? number
            : throw new UsageException(string.Create(CultureInfo.InvariantCulture, $"--{name} {text}: expected a whole number from {min} to {max}"));
}
