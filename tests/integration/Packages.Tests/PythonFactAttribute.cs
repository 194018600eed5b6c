using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>A test whose script reads JSON with Python; skipped where there is none.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PythonFactAttribute : FactAttribute
{
    public PythonFactAttribute()
    {
        if (Command.Find("python3") is null) Skip = "Python is not installed (Debian: apt-get install python3).";
    }
}
