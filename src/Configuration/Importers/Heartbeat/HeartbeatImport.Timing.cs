using System.Globalization;

namespace Membership.Import.Heartbeat;

/// <content>Imports the timing directives, and checks authkeys for errors that would prevent heartbeat from starting.</content>
internal sealed partial class HeartbeatImport
{
    private static readonly TimeSpan KeepaliveDefault = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DeadtimeDefault = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StartWaitMax = TimeSpan.FromHours(1);

    private static readonly (string Unit, double Seconds)[] Units =
        [
            ("ms", 0.001), ("msec", 0.001), ("us", 0.000001), ("usec", 0.000001), ("s", 1), ("sec", 1), ("m", 60), ("min", 60), ("h", 3600),
            ("hr", 3600), ("", 1),
        ];

    // Failover takes about 1.08 times the token timeout, so using deadtime as the token timeout preserves the failover time that the
    // operator expects.
    private (TimeSpan Deadtime, IReadOnlyList<ImportSourceLine> Origins) ReadDeadtime()
    {
        var (keepalive, deadtime) = (ReadDuration("keepalive", KeepaliveDefault), ReadDuration("deadtime", DeadtimeDefault));
        var line = FindLastDirective("deadtime") ?? FindLastDirective("keepalive");
        if (deadtime <= 2 * keepalive && line is not null)
            ReportError(
                line.Origin,
                $"deadtime is {deadtime.TotalSeconds:0.###} s, but must be more than twice keepalive ({keepalive.TotalSeconds:0.###} s)");
        if (FindLastDirective("keepalive") is { } keepaliveLine)
            ReportInformation(keepaliveLine.Origin, $"{keepaliveLine.Origin.Text}: derived from the timing setting and not configurable");
        if (deadtime > TimeSpan.FromSeconds(2))
            ReportInformation(
                FindLastDirective("deadtime")?.Origin ?? new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.MainFile), 0, ""),
                $"deadtime: failover starts {deadtime.TotalSeconds:0.###} s after a node fails, as before; with timing: "
                + $"lan it would start after 1.1 s");
        return (deadtime, FindLastDirective("deadtime") is { } written ? [written.Origin] : []);
    }

    // If initdead is not set, heartbeat derives it from deadtime.
    private (TimeSpan Wait, IReadOnlyList<ImportSourceLine> Origins) ReadStartWait(TimeSpan deadtime)
    {
        var derived = deadtime.TotalSeconds > 10 ? deadtime : deadtime.TotalSeconds < 6 ? TimeSpan.FromSeconds(12) : 2 * deadtime;
        if (FindLastDirective("initdead") is not { } line)
            return (derived < StartWaitMax ? derived : StartWaitMax, []);
        var wait = ReadDuration("initdead", derived);
        if (wait < deadtime)
            ReportError(
                line.Origin,
                $"initdead is {wait.TotalSeconds:0.###} s, but must not be less than deadtime ({deadtime.TotalSeconds:0.###} s)");
        return (wait < StartWaitMax ? wait : StartWaitMax, [line.Origin]);
    }

    private TimeSpan ReadDuration(string directive, TimeSpan fallback)
    {
        if (FindLastDirective(directive) is not { } line)
            return fallback;
        var text = string.Concat(line.Arguments).ToLowerInvariant();
        var number = string.Concat(text.TakeWhile(static letter => char.IsAsciiDigit(letter) || letter == '.'));
        var unit = text[number.Length..];
        var factor = Array.Find(Units, each => each.Unit == unit || each.Unit + "s" == unit).Seconds;
        if (factor > 0 && double.TryParse(number, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var value) && value > 0
            && value * factor < TimeSpan.FromDays(1).TotalSeconds)
            return TimeSpan.FromSeconds(value * factor);
        ReportError(
            line.Origin,
            $"{directive} is {(text.Length == 0 ? "empty" : text)}; use seconds, as in {directive} 10, or milliseconds, "
            + $"as in {directive} 500ms");
        return fallback;
    }

    // The old keys are not reused. They are validated anyway, because an authkeys file that heartbeat rejects cannot come from a working
    // cluster.
    private void CheckAuthkeys()
    {
        var file = new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.KeysFile), 0, "");
        if (_host.Keys is not { } lines)
        {
            ReportError(file, "authkeys is missing; copy it from /etc/ha.d too");
            return;
        }
        if ((_host.KeysMode & (UnixFileMode.GroupRead | UnixFileMode.OtherRead)) != 0)
            ReportError(file, "authkeys is readable by other users, which heartbeat rejects; run: chmod 600 authkeys");
        ImportSourceLine? authLine = null;
        string? selectedKey = null;
        foreach (var line in lines)
        {
            if (line.Keyword == "auth")
            {
                (authLine, selectedKey) = (line.Origin, line.FirstArgument);
                continue;
            }
            if (!byte.TryParse(line.Keyword, NumberStyles.None, CultureInfo.InvariantCulture, out var number) || number > 15)
                ReportError(line.Origin, "the line must begin with auth or with a key number from 0 to 15, for example: 1 sha1 KEY");
            var (method, isSelected) = (line.FirstArgument, line.Keyword == selectedKey);
            if (isSelected)
                selectedKey = "";   // An empty string marks that the selected key was found after the auth line.
            if (method is not ("crc" or "md5" or "sha1"))
                ReportError(line.Origin, "the key number must be followed by the method crc, md5 or sha1, for example: 1 sha1 KEY");
            else if (method != "crc" && line.Arguments.Count < 2)
                ReportError(line.Origin, $"{method} must be followed by a key");
            else if (method == "crc" && line.Arguments.Count > 1 && isSelected)
                ReportError(line.Origin, $"crc takes no key, so heartbeat rejects this line; use: {line.Keyword} crc");
            if (method == "crc")
                ReportInformation(
                    line.Origin,
                    "crc: anyone on the network could impersonate a node; all cluster traffic is now encrypted and authenticated");
        }
        if (authLine is null)
            ReportError(
                file, "there is no \"auth N\" line to select the signing key; for example, add auth 1 above the line that begins with 1");
        else if (selectedKey != "")
            ReportError(authLine, $"auth selects key {selectedKey}, which is not defined below that line; use the number of a key that is");
    }
}
