using Xunit;

namespace Membership.EndToEnd;

/// <summary>Marks a test that needs a <see cref="PackagedHost"/>. If that is not available, the test is skipped with a reason.</summary>
public sealed class PackagedHostFactAttribute : FactAttribute
{
    /// <summary>Decides during test discovery whether to skip the test.</summary>
    /// <param name="sets">The sets of packages that the test needs.</param>
    public PackagedHostFactAttribute(params string[] sets) => Skip = PackagedHost.DescribeMissing(sets);
}
