using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>A test that is skipped unless this host can build and boot a <see cref="DebianSystem"/>.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class DebootstrapFactAttribute : FactAttribute
{
    public DebootstrapFactAttribute()
    {
        if (NamespaceTestRequirements.DescribeMissing("debootstrap", "gcc", "dpkg-deb", "nsenter", "pgrep") is { } reason) Skip = reason;
    }
}
