namespace Membership.Text;

/// <summary>A level that a <see cref="ProblemKind"/> can have. The numbers are those of <c>ProblemLevel</c> in the API.</summary>
public enum ProblemSeverity
{
    Note = 1,
    Warning = 2,
    Critical = 3,
}
