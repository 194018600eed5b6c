using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the <c>alerts</c> section. Its errors never quote a URL or a header's value, which may be secret.</summary>
/// <param name="directory">The directory of the configuration file, against which secret files are resolved.</param>
internal sealed partial class AlertReader(string directory)
{
    private const string Example = "Example: alerts: [{ name: ops, mail: ops@example.com }].";

    private static readonly string[] TargetKeys = ["mail", "url", "command"];

    /// <summary>The keys that only a webhook has.</summary>
    private static readonly string[] WebhookKeys = ["format", "routing_key", "ca_file", "headers"];

    /// <summary>The headers that describe the body or the connection, which the sender sets.</summary>
    private static readonly string[] ReservedHeaderPrefixes = ["Content-", "Transfer-Encoding", "Connection"];

    public IReadOnlyList<AlertReceiver> Read(YamlMapBinder file)
    {
        List<AlertReceiver> receivers = [];
        HashSet<string> names = [];
        var items = file.ReadList("alerts", Example);
        foreach (var (index, item) in items.Index())
        {
            if (file.ReadSection(item, $"alerts[{index}]", Example, AlertKeys.Receiver) is not { } map) continue;
            var name = ConfigurationReader.ReadName(map, "name", "Give the receiver a name, such as name: ops.");
            if (name.Length > 0 && !names.Add(name)) map.AddError("name", $"is {Printable.Quote(name)}, like an earlier one. Rename one.");
            var (target, user) = (ReadTarget(map), ReadUser(map));
            var events = ReadEvents(map, target is AlertTarget.Webhook { Format: AlertFormat.Alertmanager or AlertFormat.PagerDuty });
            var (timeout, retryFor) = (map.ReadDuration("timeout"), map.ReadDuration("retry_for"));
            var includesOutput = map.ReadFlag("include_output");
            if (target is null) continue;
            receivers.Add(new AlertReceiver(name, target, events, timeout, retryFor) { User = user, IncludesOutput = includesOutput });
        }

        if (items.Count > AlertReceiver.CountMax)
            file.AddError("alerts", $"has {items.Count} receivers, above the maximum of {AlertReceiver.CountMax}. Combine some of them.");
        return receivers;
    }

    private AlertTarget? ReadTarget(YamlMapBinder map)
    {
        var format = map.ReadChoice(
            "format", AlertFormat.Json, [.. Enum.GetValues<AlertFormat>().Select(static each => ($"{each}".ToLowerInvariant(), each))]);
        foreach (var key in WebhookKeys.Where(key => map.Find(key) is not null && map.Find("url") is null))
            map.AddError(key, "applies only to url. Delete the line.");
        switch (Array.FindAll(TargetKeys, key => map.Find(key) is not null))
        {
            case ["mail"]: return ReadMail(map);
            case ["url"]: return ReadWebhook(map, format);
            case ["command"]:
                return SharedResourceKeys.ReadCommand(map, "command", "[/usr/local/bin/page-ops]") is { } words
                    ? new AlertTarget.Command(words.ConvertAll(ResolveSecrets))
                    : null;
            case [var first, var second, ..]:
                map.AddError(second, $"conflicts with {first}: a receiver has one destination. Add another receiver for it.");
                return null;
            default:
                map.Errors.Add(map.Map, map.Path, $"has no destination. Add mail, url or command. {Example}");
                return null;
        }
    }

    private static AlertTarget.Mail ReadMail(YamlMapBinder map)
    {
        const string Remedy = "Examples: mail: ops@example.com or mail: [root, ops@example.com].";
        List<string> recipients = [];
        foreach (var (text, at, path) in map.ReadStringOrStrings("mail", "a mail address", Remedy))
        {
            if (MailAddressPattern().IsMatch(text)) recipients.Add(text);
            else map.Errors.Add(at, path, $"is {Printable.Quote(text)}, but must be one mail address without a display name. {Remedy}");
        }

        if (map.Find("mail") is YamlList { Items.Count: 0 }) map.AddError("mail", $"is an empty list. {Remedy}");
        return new AlertTarget.Mail(recipients);
    }

    private AlertTarget.Webhook? ReadWebhook(YamlMapBinder map, AlertFormat format)
    {
        const string Remedy = "Example: url: \"https://example.com/hook\".";
        var headers = ReadHeaders(map);
        if (map.ReadString("url", "a URL", Remedy) is not { } url) return null;
        var sample = SecretReferences.Expand(url, static _ => "secret");
        var isValid = SecretReferences.IsWhole(url)
            || (!sample.Any(static each => each <= ' ') && Uri.TryCreate(sample, UriKind.Absolute, out var parsed)
                && parsed.Scheme is "http" or "https");
        if (!isValid) map.AddError("url", $"must be an http:// or https:// URL without spaces. {Remedy}");
        return new AlertTarget.Webhook(ResolveSecrets(url), headers)
        {
            Format = format,
            RoutingKey = ReadRoutingKey(map, format),
            CaFile = ReadCaFile(map, url),
        };
    }

    private string? ReadRoutingKey(YamlMapBinder map, AlertFormat format)
    {
        const string Remedy = "Example: routing_key: \"${secret_file:pagerduty.key}\".";
        if (map.Find("routing_key") is null)
        {
            if (format == AlertFormat.PagerDuty) map.AddError("format", $"is pagerduty, which needs the integration key. {Remedy}");
            return null;
        }

        if (format != AlertFormat.PagerDuty)
            map.AddError("routing_key", "applies only to format: pagerduty. Add that, or delete the line.");
        if (map.ReadString("routing_key", "the integration key", Remedy) is not { } key) return null;
        if (key.Length == 0) map.AddError("routing_key", $"is empty, but must be the integration key. {Remedy}");
        return ResolveSecrets(key);
    }

    private string? ReadCaFile(YamlMapBinder map, string url)
    {
        var file = map.ReadFilePath("ca_file", directory, "Example: ca_file: /etc/ssl/monitoring-ca.pem.");
        if (file is not null && url.StartsWith("http://", StringComparison.OrdinalIgnoreCase))
            map.AddError("ca_file", "has no effect on an http:// URL. Use https://, or delete the line.");
        return file;
    }

    private SortedDictionary<string, string> ReadHeaders(YamlMapBinder map)
    {
        const string Remedy = "Example: headers: { Authorization: \"Bearer ${secret_file:hook.secret}\" }.";
        SortedDictionary<string, string> headers = new(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in map.ReadEntries("headers", Remedy))
        {
            if (!HeaderNamePattern().IsMatch(key.Text))
            {
                map.Errors.Add(key, map.PathOf("headers"), $"has a name with characters other than letters, digits, - and _. {Remedy}");
                continue;
            }

            var path = $"{map.PathOf("headers")}.{key.Text}";
            if (map.ReadScalar(value, path, "the header's value", Remedy) is not { } text) continue;
            if (Array.Exists(ReservedHeaderPrefixes, prefix => key.Text.StartsWith(prefix, StringComparison.OrdinalIgnoreCase)))
                map.Errors.Add(key, path, "cannot be set, because the sender describes the body and the connection. Delete it.");
            else if (text.Any(static each => each is < ' ' or > '~'))
                map.Errors.Add(value, path, "must be one line of printable ASCII characters. Remove the others.");
            else if (!headers.TryAdd(key.Text, ResolveSecrets(text))) map.Errors.Add(key, path, "is defined twice. Delete one of them.");
        }

        return headers;
    }

    private static string? ReadUser(YamlMapBinder map)
    {
        var user = SharedResourceKeys.ReadAccount(map, "user");
        if (user is not null && map.Find("url") is not null)
            map.AddError("user", "applies only to mail and command. Put a login into the URL or the headers.");
        return user;
    }

    /// <param name="tracksIncidents">The receiver gets no moves, which nothing would resolve, and all ends.</param>
    private static List<string> ReadEvents(YamlMapBinder map, bool tracksIncidents)
    {
        List<string> allowed = [.. AlertKinds.Selectable.Where(kind => !tracksIncidents || kind != AlertKinds.ResourceMoved)];
        if (map.Find("events") is null) return allowed;
        var remedy = $"Use {YamlMapBinder.JoinWithOr(allowed)}.";
        HashSet<string> kinds = [.. allowed.Where(kind => tracksIncidents && AlertKinds.IsEnd(kind))];
        foreach (var (text, at, path) in map.ReadStrings("events", "Example: events: [node-lost].", "a kind of event", remedy))
        {
            if (allowed.Contains(text)) kinds.Add(text);
            else if (text == AlertKinds.ResourceMoved)
                map.Errors.Add(at, path, $"is {text}, but this format gets only incidents. Send moves to another receiver.");
            else map.Errors.Add(at, path, $"is {Printable.Quote(text)}, which is not a kind of event. {remedy}");
        }

        if (map.Find("events") is YamlList { Items.Count: 0 }) map.AddError("events", "is an empty list. Delete the line for all events.");
        return [.. AlertKinds.Selectable.Where(kinds.Contains)];
    }

    private string ResolveSecrets(string text) =>
        SecretReferences.Resolve(text, path => path.Contains('\0') ? path : Path.GetFullPath(path, directory));

    /// <summary>Matches no address that sendmail would take for an option, a file or a program.</summary>
    [GeneratedRegex(@"\A[A-Za-z0-9_][A-Za-z0-9._+='-]{0,63}(@[A-Za-z0-9][A-Za-z0-9.-]{0,252})?\z")]
    private static partial Regex MailAddressPattern();

    [GeneratedRegex(@"\A[A-Za-z0-9_-]{1,100}\z")]
    private static partial Regex HeaderNamePattern();
}
