using Membership.ResourceTypes;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>Parses the <c>notify</c> key of a balancer or of one of its servers.</summary>
internal static class BalancerNotifyReader
{
    private const string Program = "[/usr/local/bin/report]";

    private static readonly ConfigurationKey[] Shared =
    [
        new("server_up", Command)
        {
            Meaning = "Runs when a server that was down passes its check.",
            MayHoldSecrets = true,
        },
        new("server_down", Command)
        {
            Meaning = "Runs when a server fails its check.",
            MayHoldSecrets = true,
        },
    ];

    public static readonly KeySection ServerKeys = new("server_notify",
    [
        .. Shared,
        SharedKeys.User with { Meaning = "The user that runs these commands.", DefaultText = "that of the balancer's `notify`" },
        SharedKeys.Group,
    ])
    {
        Example = """{ "server_down": ["/usr/local/bin/report"] }""",
    };

    public static readonly KeySection Keys = new("balancer_notify",
    [
        .. Shared,
        new("available", Command)
        {
            Meaning = "Runs when at least `min_servers` servers take new connections again, and when a director starts in that state.",
            MayHoldSecrets = true,
        },
        new("unavailable", Command)
        {
            Meaning = "Runs when fewer do, and when a director starts in that state.",
            MayHoldSecrets = true,
        },
        SharedKeys.User with { Meaning = "The user that runs the commands, with that user's supplementary groups." },
        SharedKeys.Group,
    ])
    {
        Example = """{ "server_down": ["/usr/local/bin/report"] }""",
    };

    public static BalancerNotifications? Read(YamlMapBinder owner, bool isServer)
    {
        if (owner.ReadSection("notify", $"Example: notify: {{ server_down: {Program} }}.") is not { } map) return null;
        List<string>? ReadCommand(string key) => SharedResourceKeys.ReadCommand(map, key, Program);
        var commands = new BalancerNotifications(
            ReadCommand("server_up"), ReadCommand("server_down"),
            User: SharedResourceKeys.ReadAccount(map, "user"), Group: SharedResourceKeys.ReadAccount(map, "group"));
        return isServer ? commands : commands with { Available = ReadCommand("available"), Unavailable = ReadCommand("unavailable") };
    }
}
