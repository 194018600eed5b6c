namespace Membership.Explorer;

/// <summary>Lists the explorer back ends that can run a suite.</summary>
public static class Explorers
{
    /// <summary>All back ends. The first one is the project's own explorer, which is the default.</summary>
    public static IReadOnlyList<IExplorer> All { get; } = [new ScheduleExplorer(), new Coyote.CoyoteExplorer()];
}
