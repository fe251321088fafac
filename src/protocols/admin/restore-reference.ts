/** the reference of an erasure that a restore requests again, because the archive already lacks the data */
export const RESTORE_REFERENCE = 'restore'
