namespace Membership.ResourceTypes;

/// <summary>A service that an init script controls.</summary>
internal sealed class ScriptDescriptor() : ResourceDescriptor<ScriptSettings>("script")
{
    public override bool HasOutput => true;

    public override bool IsService => true;

    public override bool CanProbe => true;

    public override bool CanAdopt => true;

    public override bool CanBeForgotten(string settings) => SettingsJson.TryRead<ScriptSettings>(settings) is not { IsMonitored: false };

    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each => each with { Environment = facts.AddNamesTo(each.Environment) });

    public override bool StopsByProgram => true;

    public override string RemoveHealthCheck(string settings) => Change(settings, static parsed => parsed with { Health = null });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, ScriptSettings settings) =>
    [
        ResourceClaim.Of(ClaimKind.Command, [settings.Script, .. settings.Arguments ?? []]),
        ResourceClaim.Of(
            ClaimKind.Script,
            [
                settings.Script, .. settings.Arguments ?? [], "", settings.User ?? "",
                .. settings.Environment?.Select(static each => $"{each.Key}={each.Value}").Order(StringComparer.Ordinal).ToList() ?? [],
            ]),
    ];

    protected override ScriptSettings WithChecksOf(ScriptSettings settings, ScriptSettings? source) => settings with
    {
        CheckIntervalMs = source?.CheckIntervalMs ?? 0,
        CheckTimeoutMs = source?.CheckTimeoutMs ?? 0,
        ConfiguredStartTimeoutMs = source?.ConfiguredStartTimeoutMs,
        Health = source?.Health,
    };
}
