/// The commands of `serai acl` for policies, roles and tokens.
let aclCommands: [Command] = [
  aclBootstrap, aclCan, aclPolicyApply, aclPolicyDelete, aclPolicyInfo, aclPolicyList, aclPolicySelf, aclRoleCreate,
  aclRoleDelete, aclRoleInfo, aclRoleList, aclRoleUpdate, aclTokenCreate, aclTokenDelete, aclTokenInfo, aclTokenList,
  aclTokenSelf, aclTokenUpdate,
]
