using System.CommandLine;
using System.Globalization;
using System.Numerics;

namespace Membership.Cli.Run;

/// <summary>Parses and range-checks option values. An invalid value causes a usage error that shows the value and the limits.</summary>
internal static class Values
{
    /// <summary>Parses a duration option and checks that it is within the limits.</summary>
    public static TimeSpan Duration(ParseResult parse, Option<string> option, TimeSpan minimum, TimeSpan maximum)
    {
        var text = parse.GetRequiredValue(option);
        if (!Durations.TryParse(text, out var duration))
            throw new CliException(ErrorCatalogue.NotADuration, ("option", option.Name), ("value", text));
        if (duration < minimum || duration > maximum)
            throw OutOfRange(option.Name, text, Durations.Format(minimum), Durations.Format(maximum));
        return duration;
    }

    /// <summary>Parses a size in bytes and checks that it is within the limits.</summary>
    public static int Size(string option, string text, int minimum, int maximum)
    {
        if (!Durations.TryParseSize(text, out var bytes))
            throw new CliException(ErrorCatalogue.NotASize, ("option", option), ("value", text));
        if (bytes < minimum || bytes > maximum)
            throw OutOfRange(option, text, Number(minimum), Number(maximum));
        return (int)bytes;
    }

    /// <summary>Reads a numeric option and checks that it is within the limits.</summary>
    public static T Within<T>(ParseResult parse, Option<T> option, T minimum, T maximum) where T : struct, INumber<T> =>
        Within(option.Name, parse.GetValue(option), minimum, maximum);

    /// <summary>Returns a number after checking that it is within the limits.</summary>
    public static T Within<T>(string option, T value, T minimum, T maximum) where T : struct, INumber<T>
    {
        if (!(value >= minimum && value <= maximum)) // The negated form also rejects NaN.
            throw OutOfRange(option, Number(value), Number(minimum), Number(maximum));
        return value;
    }

    private static string Number<T>(T value) where T : INumber<T> => value.ToString(null, CultureInfo.InvariantCulture);

    private static CliException OutOfRange(string option, string value, string minimum, string maximum) =>
        new(ErrorCatalogue.OutOfRange, ("option", option), ("value", value), ("minimum", minimum), ("maximum", maximum));
}
