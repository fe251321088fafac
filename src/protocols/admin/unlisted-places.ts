/** In `NodeForgotten`, this stands for the nodes and backups that a restored catalog may not list. */
export const UNLISTED = 'unlisted'
