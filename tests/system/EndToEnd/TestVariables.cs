using System.Globalization;

namespace Membership.EndToEnd;

/// <summary>Reads the environment variables that set the length of a randomized test.</summary>
internal static class TestVariables
{
    /// <summary>Returns null if the variable is not set.</summary>
    public static int? ReadNumber(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;
}
