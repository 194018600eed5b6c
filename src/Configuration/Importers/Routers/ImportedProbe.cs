namespace Membership.Import.Routers;

/// <summary>Something that keepalived tracks, as a command that ranks or excludes nodes.</summary>
/// <param name="Origin">The entry of <c>track_script</c>, <c>track_interface</c> or <c>track_process</c>.</param>
/// <param name="Command">The program's absolute path and its arguments. It succeeds on the better node.</param>
/// <param name="Weight">By how much the result changes the priority, or 0 if a failure releases the addresses.</param>
internal sealed record ImportedProbe(ImportSourceLine Origin, IReadOnlyList<string> Command, int Weight)
{
    /// <summary>The default is for an interface or a process, which keepalived does not poll.</summary>
    public ScriptSchedule Schedule { get; init; } = new(Every: 1, Timeout: 5, Fall: 1, Rise: 1);

    /// <summary>The probe's <c>weight</c>, or null if it need not be compared with others.</summary>
    public int? Penalty { get; init; }

    /// <summary>The <c>probe_tolerance</c> of the resource.</summary>
    public int Tolerance { get; init; }

    /// <summary>The nodes whose files have the probe, or null for all.</summary>
    public IReadOnlyList<string>? RunOn { get; init; }

    public ImportedAccount Account { get; init; } = ImportedAccount.Root;

    public string Text => string.Join(' ', Command);

    /// <summary>Returns the value of <c>probes</c>.</summary>
    public static string FormatList(IEnumerable<ImportedProbe> probes) =>
        $"[{string.Join(", ", probes.Select(static each => each.Format()))}]";

    private string Format()
    {
        var effect = Weight == 0 ? ", required: true" : Penalty is { } weight ? $", weight: {weight}" : "";
        if (RunOn is not null) effect += $", run_on: {ImportedConfiguration.FormatList(RunOn)}";
        effect += string.Concat(Account.ListSettings().Select(static each => $", {each.Key}: {each.Value}"));
        return $"{{ command: {ImportedConfiguration.FormatList(Command)}, {Schedule}{effect} }}";
    }
}
