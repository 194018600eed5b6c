namespace Membership.Daemon.Tests.Pacemaker;

/// <summary>Marks a test that needs <see cref="PacemakerTools"/>. Without them, the test is skipped with a reason.</summary>
public sealed class PacemakerTheoryAttribute : TheoryAttribute
{
    /// <summary>Decides during test discovery whether to skip the test.</summary>
    public PacemakerTheoryAttribute() => Skip = PacemakerTools.DescribeMissing();
}
