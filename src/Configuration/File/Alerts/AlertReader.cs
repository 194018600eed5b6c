using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the <c>alerts</c> section. Its errors never quote a URL or a header's value, which may be secret.</summary>
/// <param name="directory">The directory of the configuration file, against which secret files are resolved.</param>
internal sealed partial class AlertReader(string directory)
{
    private const string Example = "Example: alerts: [{ name: ops, mail: ops@example.com }].";

    private static readonly string[] TargetKeys = ["mail", "url", "command"];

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
            var (target, user, events) = (ReadTarget(map), ReadUser(map), ReadEvents(map));
            var (timeout, retryFor) = (map.ReadDuration("timeout"), map.ReadDuration("retry_for"));
            if (target is not null) receivers.Add(new AlertReceiver(name, target, events, timeout, retryFor) { User = user });
        }

        if (items.Count > AlertReceiver.CountMax)
            file.AddError("alerts", $"has {items.Count} receivers, above the maximum of {AlertReceiver.CountMax}. Combine some of them.");
        return receivers;
    }

    private AlertTarget? ReadTarget(YamlMapBinder map)
    {
        if (map.Find("headers") is not null && map.Find("url") is null) map.AddError("headers", "applies only to url. Delete the line.");
        switch (Array.FindAll(TargetKeys, key => map.Find(key) is not null))
        {
            case ["mail"]: return ReadMail(map);
            case ["url"]: return ReadWebhook(map);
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

    private AlertTarget.Webhook? ReadWebhook(YamlMapBinder map)
    {
        const string Remedy = "Example: url: \"https://example.com/hook\".";
        var headers = ReadHeaders(map);
        if (map.ReadString("url", "a URL", Remedy) is not { } url) return null;
        var sample = SecretReferences.Expand(url, static _ => "secret");
        var isValid = SecretReferences.IsWhole(url)
            || (!sample.Any(static each => each <= ' ') && Uri.TryCreate(sample, UriKind.Absolute, out var parsed)
                && parsed.Scheme is "http" or "https");
        if (!isValid) map.AddError("url", $"must be an http:// or https:// URL without spaces. {Remedy}");
        return new AlertTarget.Webhook(ResolveSecrets(url), headers);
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

    private static IReadOnlyList<string> ReadEvents(YamlMapBinder map)
    {
        if (map.Find("events") is null) return AlertKinds.Selectable;
        var remedy = $"Use {YamlMapBinder.JoinWithOr(AlertKinds.Selectable)}.";
        HashSet<string> kinds = [];
        foreach (var (text, at, path) in map.ReadStrings("events", "Example: events: [node-lost].", "a kind of event", remedy))
        {
            if (AlertKinds.Selectable.Contains(text)) kinds.Add(text);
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
