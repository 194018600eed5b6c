namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>hook</c> resource.</summary>
/// <param name="Started">The command to run when this node has acquired the resources that the hook belongs to, or null for none.</param>
/// <param name="Stopped">The command to run when this node releases those resources, or null for none.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user, the group and the start timeout.</param>
/// <param name="IsDetached"><c>wait: false</c>. Nothing waits for a command, and nothing kills it.</param>
/// <param name="Faulted">The command to run when a required probe of the hook's group begins to fail on this node, or null.</param>
/// <param name="OnStandby"><paramref name="Stopped"/> also runs on a standby, after its boot and after a fault.</param>
/// <param name="RunOn">The ids of the nodes that run the commands, or null for all.</param>
public sealed record HookSettings(
    IReadOnlyList<string>? Started = null,
    IReadOnlyList<string>? Stopped = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    string? User = null,
    string? Group = null,
    int? StartTimeoutMs = null,
    HealthSettings? Health = null,
    bool IsDetached = false,
    IReadOnlyList<string>? Faulted = null,
    bool OnStandby = false,
    IReadOnlyList<uint>? RunOn = null)
{
    private static readonly SettingsReader Reader = new("hook");

    /// <summary>Returns true if a command can run on a node that does not have the hook.</summary>
    public bool NotifiesStandby() => Faulted is not null || OnStandby;

    public bool RunsOn(uint node) => RunOn?.Contains(node) != false;

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static HookSettings Parse(string text)
    {
        var settings = Reader.Read<HookSettings>(text);
        var commands = new[] { settings.Started, settings.Stopped, settings.Faulted }.OfType<IReadOnlyList<string>>().ToList();
        Reader.Require(
            commands.TrueForAll(static command => command is [['/', ..], ..]),
            "started and stopped must begin with the absolute path of a program, and so must faulted");
        Reader.Require(commands.Count > 0 || settings.RunOn is not null, "at least one of started and stopped is required, or faulted");
        Reader.Require(settings.IsDetached || !settings.NotifiesStandby(), "faulted and on_standby need wait: false");
        Reader.RequireValidForExec(settings.Environment, commands.SelectMany(static command => command));
        return settings;
    }
}
