using System.Globalization;

namespace Membership.Virtual;

/// <summary>Thrown when the command line is invalid.</summary>
public sealed class UsageException(string message) : Exception(message);

/// <summary>The parsed command-line options of a test tool, in the forms <c>--name value</c> and <c>--name</c>.</summary>
public sealed class CommandOptions
{
    /// <summary>The exit code for an invalid command line (<c>EX_USAGE</c>).</summary>
    public const int UsageExitCode = 64;

    private readonly Dictionary<string, string> _values = [];

    private CommandOptions()
    {
    }

    /// <summary>Parses the arguments and runs the tool. If the arguments are invalid, prints the error and the usage text.</summary>
    /// <param name="args">The command-line arguments, without the program name.</param>
    /// <param name="valueOptions">The names of the options that take a value.</param>
    /// <param name="flags">The names of the options that take no value.</param>
    /// <param name="help">The usage text.</param>
    /// <param name="run">The tool's main function, which returns the exit code.</param>
    public static int Run(string[] args, string[] valueOptions, string[] flags, string help, Func<CommandOptions, int> run)
    {
        try
        {
            return run(Parse(args, valueOptions, flags));
        }
        catch (UsageException error)
        {
            Console.Error.WriteLine($"{error.Message}\n\n{help}");
            return UsageExitCode;
        }
    }

    public bool Has(string name) => _values.ContainsKey(name);

    /// <summary>Returns the option's value as typed, or null if the option is absent.</summary>
    public string? GetString(string name) => _values.GetValueOrDefault(name);

    /// <summary>Returns the option's value as a whole number, or the given default if the option is absent.</summary>
    public ulong GetUInt64(string name, ulong defaultValue, ulong min = 0, ulong max = ulong.MaxValue) =>
        GetString(name) is { } text ? GetUInt64(name, text, min, max) : defaultValue;

    /// <summary>Returns the option's value as a non-negative <see cref="int"/>, or the given default if the option is absent.</summary>
    public int GetInt32(string name, int defaultValue, int min = 0, int max = int.MaxValue) =>
        (int)GetUInt64(name, (ulong)defaultValue, (ulong)min, (ulong)max);

    /// <summary>Returns the option's value as a comma-separated list of whole numbers, or null if the option is absent.</summary>
    public IReadOnlyList<ulong>? GetUInt64List(string name, ulong max = ulong.MaxValue) =>
        GetString(name) is { } text
            ? [.. text.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(part => GetUInt64(name, part, 0, max))]
            : null;

    /// <summary>
    /// Returns the option's value as a duration in the given unit (fractions are allowed), or null if the option is absent.
    /// </summary>
    public TimeSpan? GetDuration(string name, TimeSpan unit)
    {
        if (GetString(name) is not { } text) return null;
        return double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            && number <= TimeSpan.MaxValue / unit / 2
            ? unit * number
            : throw new UsageException($"--{name} {text}: expected a non-negative number, such as 1.5");
    }

    private static CommandOptions Parse(string[] args, string[] valueOptions, string[] flags)
    {
        var options = new CommandOptions();
        for (var i = 0; i < args.Length; i++)
        {
            var name = args[i].StartsWith("--", StringComparison.Ordinal) ? args[i][2..] : "";
            if (flags.Contains(name)) options._values[name] = "";
            else if (!valueOptions.Contains(name)) throw new UsageException($"{args[i]}: unknown option");
            else if (i + 1 == args.Length) throw new UsageException($"{args[i]} needs a value");
            else options._values[name] = args[++i];
        }

        return options;
    }

    private static ulong GetUInt64(string name, string text, ulong min, ulong max) =>
        ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
            ? number
            : throw new UsageException(
                string.Create(CultureInfo.InvariantCulture, $"--{name} {text}: expected a whole number from {min} to {max}"));
}
