namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>hook</c> resource.</summary>
/// <param name="Started">The command to run when this node has acquired the resources that the hook belongs to, or null for none.</param>
/// <param name="Stopped">The command to run when this node releases those resources, or null for none.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user, the group and the start timeout.</param>
/// <param name="IsDetached"><c>wait: false</c>. Nothing waits for a command, and nothing kills it.</param>
public sealed record HookSettings(
    IReadOnlyList<string>? Started = null,
    IReadOnlyList<string>? Stopped = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    string? User = null,
    string? Group = null,
    int? StartTimeoutMs = null,
    HealthSettings? Health = null,
    bool IsDetached = false)
{
    private static readonly SettingsReader Reader = new("hook");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static HookSettings Parse(string text)
    {
        var settings = Reader.Read<HookSettings>(text);
        Reader.Require(
            settings.Started is null or [['/', ..], ..] && settings.Stopped is null or [['/', ..], ..],
            "started and stopped must begin with the absolute path of a program");
        Reader.Require(settings.Started is not null || settings.Stopped is not null, "at least one of started and stopped is required");
        Reader.RequireValidForExec(settings.Environment, (settings.Started ?? []).Concat(settings.Stopped ?? []));
        return settings;
    }
}
