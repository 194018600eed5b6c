namespace Membership;

/// <summary>Marks a test that needs root. For any other user the test is skipped with a reason.</summary>
/// <remarks>Tests that run whole clusters in network namespaces have further requirements, which a separate attribute checks.</remarks>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class RootFactAttribute : FactAttribute
{
    /// <param name="privilegedAction">The action that needs root, such as <c>mounts a file system</c>.</param>
    public RootFactAttribute(string privilegedAction)
    {
        if (Environment.UserName != "root") Skip = $"{privilegedAction}, which needs root";
    }
}
