using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Marks a test that needs a <see cref="DebianLab"/>. If that is not available, the test is skipped with a reason.</summary>
public sealed class LabFactAttribute : FactAttribute
{
    public LabFactAttribute() => Skip = DebianLab.DescribeMissing();
}
