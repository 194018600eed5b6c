namespace Membership.Keeper.Resources;

/// <summary>The outcome of a resource health check.</summary>
internal enum Health
{
    Works,

    /// <summary>The resource is not working. Shortly after a start it may still become healthy.</summary>
    Fails,

    /// <summary>The resource has exited and will not recover by waiting.</summary>
    HasEnded,

    /// <summary>The resource is being started or stopped by something other than the keeper.</summary>
    Changes,

    /// <summary>The health check got no response.</summary>
    IsSilent,
}

/// <summary>The result of one resource health check.</summary>
/// <param name="Said">The explanation for the operator if the resource is not healthy.</param>
/// <param name="IsAlive">True if the service still has processes and it is the service manager that does not respond.</param>
internal sealed record HealthFinding(Health Health, string Said, bool IsAlive = false)
{
    public static HealthFinding Works { get; } = new(Health.Works, "");
}

/// <summary>Decides when unanswered status queries count as a failure. A single one never does, because systemd does not respond while it re-executes itself during an upgrade.</summary>
internal static class Silence
{
    public static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Max = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan WhileAliveMax = TimeSpan.FromSeconds(30);

    /// <param name="questions">The number of consecutive unanswered queries.</param>
    /// <param name="lasted">The time since the first of those queries.</param>
    /// <param name="isAlive">Whether the service still has processes. See <see cref="HealthFinding"/>.</param>
    public static bool IsAnswer(int questions, TimeSpan lasted, bool isAlive = false) => questions > 1 && lasted >= (isAlive ? WhileAliveMax : Max);
}
