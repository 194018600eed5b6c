using System.CommandLine;
using System.Globalization;
using System.Numerics;

namespace Membership.Cli.Run;

/// <summary>Parses and range-checks option values. An invalid value causes a usage error that shows the value and the limits.</summary>
internal static class OptionValues
{
    /// <summary>Parses a duration option and checks that it is within the limits.</summary>
    public static TimeSpan ParseDuration(ParseResult parse, Option<string> option, TimeSpan minimum, TimeSpan maximum)
    {
        var text = parse.GetRequiredValue(option);
        if (!DurationAndSizeText.TryParseDuration(text, out var duration))
            throw new CliException(ErrorCatalogue.NotADuration, ("option", option.Name), ("value", text));
        if (duration < minimum || duration > maximum)
            throw OutOfRange(option.Name, text, DurationAndSizeText.FormatDuration(minimum), DurationAndSizeText.FormatDuration(maximum));
        return duration;
    }

    /// <summary>Parses a size in bytes and checks that it is within the limits.</summary>
    public static int ParseSize(string option, string text, int minimum, int maximum)
    {
        if (!DurationAndSizeText.TryParseSize(text, out var bytes))
            throw new CliException(ErrorCatalogue.NotASize, ("option", option), ("value", text));
        if (bytes < minimum || bytes > maximum)
            throw OutOfRange(option, text, FormatNumber(minimum), FormatNumber(maximum));
        return (int)bytes;
    }

    /// <summary>Reads a numeric option and checks that it is within the limits.</summary>
    public static T RequireInRange<T>(ParseResult parse, Option<T> option, T minimum, T maximum) where T : struct, INumber<T> =>
        RequireInRange(option.Name, parse.GetValue(option), minimum, maximum);

    /// <summary>Returns a number after checking that it is within the limits.</summary>
    public static T RequireInRange<T>(string option, T value, T minimum, T maximum) where T : struct, INumber<T>
    {
        if (!(value >= minimum && value <= maximum)) // The negated form also rejects NaN.
            throw OutOfRange(option, FormatNumber(value), FormatNumber(minimum), FormatNumber(maximum));
        return value;
    }

    private static string FormatNumber<T>(T value) where T : INumber<T> => value.ToString(null, CultureInfo.InvariantCulture);

    private static CliException OutOfRange(string option, string value, string minimum, string maximum) =>
        new(ErrorCatalogue.OutOfRange, ("option", option), ("value", value), ("minimum", minimum), ("maximum", maximum));
}
