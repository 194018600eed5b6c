using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Marks a test that runs Python. The test is skipped if Python is not installed.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PythonFactAttribute : FactAttribute
{
    public PythonFactAttribute()
    {
        if (ExternalCommand.FindExecutable("python3") is null) Skip = "Python is not installed (Debian: apt-get install python3).";
    }
}
