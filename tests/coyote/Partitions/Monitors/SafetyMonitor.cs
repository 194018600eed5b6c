namespace Membership.Partitions.Monitors;

/// <summary>A monitor whose failure names it.</summary>
internal abstract class SafetyMonitor : Monitor
{
    protected void Fail(string violation) => Assert(false, "{0}: {1}", GetType().Name, violation);
}
