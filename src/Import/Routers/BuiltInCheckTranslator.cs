using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>A health check that the keeper performs without starting a process.</summary>
/// <param name="Settings">The keys of the check in YAML, without its timing.</param>
/// <param name="TimeoutSeconds">The time limit among the command's own options, or null if it has none.</param>
internal sealed record BuiltInCheck(string Settings, double? TimeoutSeconds);

/// <summary>Translates <c>curl</c>, <c>nc</c> or <c>/dev/tcp</c> to an HTTP or TCP check that passes in exactly the same cases.</summary>
/// <remarks>Any unknown option keeps the command as it is. So does <c>wget</c>, which follows redirects, unlike an HTTP check.</remarks>
internal static partial class BuiltInCheckTranslator
{
    /// <summary>Returns the equivalent check, or null if there is none.</summary>
    public static BuiltInCheck? Translate(IReadOnlyList<string> command)
    {
        var arguments = string.Concat(command.Skip(1).Select(static argument => " " + argument));
        return Path.GetFileName(command[0]) switch
        {
            "curl" => TranslateCurl(CurlPattern().Match(arguments)),
            "nc" or "ncat" or "netcat" => TranslateNetcat(NetcatPattern().Match(arguments)),
            "bash" => TranslateNetcat(DevTcpPattern().Match(arguments)),
            _ => null,
        };
    }

    private static BuiltInCheck? TranslateCurl(Match match)
    {
        if (!match.Success || match.Groups["url"].Captures.Count != 1 || !HasValidPort(match)) return null;
        var url = match.Groups["url"].Value;
        var isHttps = url.StartsWith("https:", StringComparison.Ordinal);

        // With --fail, curl fails from status 400 on. Without it, any response is a success.
        var status = match.Groups["fail"].Success ? "[2xx, 3xx]" : "[2xx, 3xx, 4xx, 5xx]";
        var verify = isHttps && match.Groups["insecure"].Success ? ", verify: false" : "";
        return new BuiltInCheck(
            $"{(isHttps ? "https" : "http")}: {ImportedConfiguration.Quote(url)}, status: {status}{verify}", ReadTimeout(match));
    }

    // Without -z, nc sends its input and waits for the other side to close the connection.
    private static BuiltInCheck? TranslateNetcat(Match match) => match.Success && match.Groups["scan"].Success && HasValidPort(match)
        ? new BuiltInCheck($"tcp: \"{match.Groups["host"].Value}:{match.Groups["port"].Value}\"", ReadTimeout(match))
        : null;

    private static bool HasValidPort(Match match) =>
        !match.Groups["port"].Success || ushort.TryParse(match.Groups["port"].Value, CultureInfo.InvariantCulture, out _);

    private static double? ReadTimeout(Match match) =>
        match.Groups["seconds"].Success ? double.Parse(match.Groups["seconds"].Value, CultureInfo.InvariantCulture) : null;

    [GeneratedRegex("""
        ^(\x20(
            -([sS]|(?<fail>f)|(?<insecure>k))+ | --silent | --show-error | (?<fail>--fail) | (?<insecure>--insecure)
            | (-([sS]|(?<fail>f)|(?<insecure>k))*o\x20?|--output\x20)/dev/null
            | (-m\x20?|--max-time\x20)(?<seconds>[1-9][0-9]{0,2})
            | (?<url>https?://(localhost|127\.0\.0\.1)(:(?<port>[1-9][0-9]{0,4}))?(/[A-Za-z0-9/._~?=-]{0,200})?)
        ))+\z
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    private static partial Regex CurlPattern();

    [GeneratedRegex("""
        ^(\x20(-([nv]|(?<scan>z))+ | -([nv]|(?<scan>z))*w\x20?(?<seconds>[1-9][0-9]{0,2})))+
        \x20(?<host>localhost|127\.0\.0\.1)\x20(?<port>[1-9][0-9]{0,4})\z
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    private static partial Regex NetcatPattern();

    [GeneratedRegex(@"^ -c (?<scan><) ?/dev/tcp/(?<host>localhost|127\.0\.0\.1)/(?<port>[1-9][0-9]{0,4})\z")]
    private static partial Regex DevTcpPattern();
}
