/// `serai login`, and the commands that configure it.
let loginCommands: [Command] = [
  login, authMethodCreate, authMethodUpdate, authMethodList, authMethodInfo, authMethodDelete, bindingRuleCreate,
  bindingRuleUpdate, bindingRuleList, bindingRuleInfo, bindingRuleDelete,
]
